import { join } from 'node:path';
import { type Chain, chainsOf, openStorage, readCatalog } from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { type CommandResult, runCommand } from '../support/command.js';
import { repositoryRoot } from '../support/repository.js';

type Variables = Readonly<Record<string, string>>;

/** What of a backup can be restored; nothing if there is none yet. */
export async function savedChains(url: string, key?: Buffer): Promise<Chain[]> {
  return (await readCatalog(await openStorage(url, {}, key), systemClock)).flatMap(chainsOf);
}

/** Waits until a revision can be restored. A base can have slightly less than its name says, so only logs count. */
export async function untilSaved(url: string, revision: number, key?: Buffer): Promise<void> {
  for (;;) {
    const histories = await readCatalog(await openStorage(url, {}, key), systemClock);
    const isSaved = histories.some((history) => {
      const lastIndex = chainsOf(history).at(-1)?.end.index ?? -1;
      return [...history.logs].some((log) => log.revision >= revision && log.index <= lastIndex);
    });
    if (isSaved) return;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

export function etcdutl(...args: string[]): Promise<CommandResult> {
  return etcdutlWith({}, ...args);
}

/** The same with variables of the environment. */
export function etcdutlWith(environment: Variables, ...args: string[]): Promise<CommandResult> {
  const program = join(repositoryRoot, 'bin/etcdutl');
  return runCommand(process.execPath, [program, ...args], { environment, timeoutMs: 120_000 });
}
