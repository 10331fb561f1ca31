import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Chain } from '../../src/backup/catalog.js';
import { chainsOf, openStorage, readCatalog } from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import type { Cleanup } from '../support/cleanup.js';
import { type CommandResult, runCommand } from '../support/command.js';
import { EtcdClient } from '../support/etcd-client.js';
import type { Member } from '../support/member.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';

type Variables = Readonly<Record<string, string>>;

/** What of a backup can be restored; nothing if there is none yet. */
export async function savedChains(url: string, key?: Buffer): Promise<Chain[]> {
  return (await readCatalog(await openStorage(url, {}, key), systemClock)).flatMap(chainsOf);
}

/** Waits until a revision can be restored. A full backup can have slightly less than its name says, so only segments count. */
export async function untilSaved(
  url: string,
  revision: number,
  key?: Buffer,
  variables: NodeJS.ProcessEnv = {},
): Promise<void> {
  const storage = await openStorage(url, variables, key);
  await waitUntil(`revision ${revision} in the backup`, async () => {
    const timelines = await readCatalog(storage, systemClock);
    return timelines.some((timeline) => {
      const lastIndex = chainsOf(timeline).at(-1)?.end.index ?? -1;
      return [...timeline.segments].some(
        (log) => log.revision >= revision && log.index <= lastIndex,
      );
    });
  });
}

/** The stopped member loses its data, begins empty without its backup, and then gets that again. */
export async function comeBackEmpty(member: Member): Promise<void> {
  rmSync(member.dataDirectory, { recursive: true });
  await member.start('--backup-url=');
  await member.stop();
  await member.start();
}

/** Waits until the backup's line of `/readyz?verbose` matches. */
export async function untilHealth({ clientUrl }: Member, pattern: RegExp): Promise<void> {
  let text = '';
  await waitUntil(
    () => `${pattern} in ${text}`,
    async () => {
      text = await (await fetch(`${clientUrl}/readyz/backup?verbose`)).text();
      return pattern.test(text);
    },
  );
}

/** The value of `kvorum_backup_<name>`. */
export async function backupMetric({ clientUrl }: Member, name: string): Promise<number> {
  const text = await (await fetch(`${clientUrl}/metrics`)).text();
  return Number(new RegExp(`^kvorum_backup_${name} (\\S+)`, 'm').exec(text)?.[1]);
}

/** The revision that a standby has; 0 before it has a store. */
export function followedRevision(dataDir: string): number {
  const path = join(dataDir, 'standby', 'state.json');
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).revision : 0;
}

export function connect(cleanup: Cleanup, member: Member): EtcdClient {
  const client = new EtcdClient(member.clientAddress);
  cleanup.after(() => client.close());
  return client;
}

export function etcdutl(...args: string[]): Promise<CommandResult> {
  return etcdutlWith({}, ...args);
}

/** The same with variables of the environment. */
export function etcdutlWith(environment: Variables, ...args: string[]): Promise<CommandResult> {
  const program = join(repositoryRoot, 'bin/etcdutl');
  return runCommand(process.execPath, [program, ...args], { environment, timeoutMs: 120_000 });
}
