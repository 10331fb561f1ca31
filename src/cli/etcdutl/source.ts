/** Finds out what the argument of a command names, and makes a snapshot readable. */

import { existsSync, rmSync } from 'node:fs';
import { mkdtemp, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  BackupError,
  type BackupStorage,
  copyPlain,
  findSnapshotIn,
  isSingleObject,
  isUrl,
  openStorage,
  plainPathOf,
  readCatalog,
  type SourceFile,
  sourceFileAt,
} from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { escapeInvisible } from '../../base/invisible.js';
import { REMOVAL, removableName, removeAtExit } from '../../base/remove-at-exit.js';
import { shellLine } from '../../base/shell-line.js';
import { reasonOf } from '../../base/system-errors.js';
import { ignoredByCaller } from '../../daemon/signals.js';
import { salvageCommand } from '../../recovery/restore/snapshot-file.js';
import { nodeDisk } from '../../storage/disk.js';
import { openErrorText } from '../etcdctl/file-errors.js';
import { CommandError, EXIT } from '../framework/exit.js';
import type { Terminal } from '../framework/terminal.js';

type Interrupts = Partial<Pick<Terminal, 'onInterrupt'>>;

/** Names can be listed without the right key. */
const bothPartsOf = (url: string) =>
  Promise.all([undefined, Buffer.alloc(0)].map((key) => openStorage(url, process.env, key)));

/**
 * The file that a path or URL names; undefined if it names a directory, or a prefix in a bucket.
 * @throws BackupError if it names nothing on this machine, or a data directory
 */
export async function fileNamedBy(text: string): Promise<SourceFile | undefined> {
  const file = isUrl(text) && !existsSync(text) ? await sourceFileAt(text) : text;
  if (file === undefined) return undefined;
  if (typeof file !== 'string') {
    const parts = await bothPartsOf(text);
    const question = { parts, clock: systemClock, isNamed: false, isOptional: false };
    return (await isSingleObject(file, question)) ? file : undefined;
  }
  const found = await stat(file).catch((error: unknown) => {
    throw new BackupError(openErrorText(file, error));
  });
  if (!found.isDirectory()) return file;
  if (!existsSync(join(file, 'member'))) return undefined;
  throw new BackupError(
    `${file} is a data directory. For a snapshot of it, run: ${salvageCommand(file)}`,
  );
}

/**
 * Gives `work` the path of a plain snapshot file, for the commands of etcd that take one.
 * @throws CommandError if the argument names a backup
 */
export async function withSnapshotArgument<T>(
  text: string,
  terminal: Interrupts,
  work: (path: string) => Promise<T>,
): Promise<T> {
  const isPath = !isUrl(text) || existsSync(text);
  // `work` has etcd's errors for a path.
  if (isPath && !existsSync(text)) return work(text);
  const isDirectory = isPath && (await stat(text)).isDirectory();
  const file = isDirectory ? undefined : await fileNamedBy(text);
  if (file !== undefined) return withPlainFile(file, tmpdir(), terminal, work);
  const parts = await bothPartsOf(isPath ? pathToFileURL(text).href : text);
  for (const part of parts) {
    if ((await readCatalog(part, systemClock).catch(() => [])).length === 0) continue;
    const list = shellLine('etcdutl', 'backup', 'list', text);
    throw new CommandError(
      EXIT.error,
      `${text} is a backup, not a snapshot file. Begin with: ${list}`,
    );
  }
  const problem = await describeSnapshotDirectory(text, parts);
  if (problem !== undefined) throw new CommandError(EXIT.error, problem);
  if (isPath) throw new CommandError(EXIT.error, `read ${text}: is a directory`);
  throw new CommandError(EXIT.error, `there is no snapshot file at ${text}`);
}

/** What to say if a location without a backup has snapshot files. */
export async function describeSnapshotDirectory(
  location: string,
  parts: readonly BackupStorage[],
): Promise<string | undefined> {
  // Only the part without encryption lists foreign files.
  const plain = parts.find((part) => part.listAll !== undefined);
  const name = plain && (await findSnapshotIn(plain).catch(() => undefined));
  if (name === undefined) return undefined;
  return `${location} is a directory with snapshot files, not a backup. Name one of its files, such as ${escapeInvisible(name)}`;
}

/** Gives `work` the path of the file, or of a temporary copy if it is compressed, a pipe or in a bucket. */
export async function withPlainFile<T>(
  file: SourceFile,
  parent: string,
  terminal: Interrupts,
  work: (path: string) => Promise<T>,
): Promise<T> {
  const plain = await plainPathOf(file, nodeDisk).catch((error: unknown) => {
    if (error instanceof BackupError) throw error;
    // `work` explains a file that cannot be read.
    return String(file);
  });
  if (plain !== undefined) return work(plain);
  return withTemporaryDirectory(parent, terminal, async (directory) => {
    const path = join(directory, 'snapshot.db');
    await copyPlain(file, path, nodeDisk);
    return work(path);
  });
}

/** @throws CommandError that says how to choose another parent; `flag` is the command's own way */
export function makeTemporaryDirectory(
  parent: string,
  prefix: string,
  flag?: string,
): Promise<string> {
  return mkdtemp(join(parent, removableName(prefix))).catch((error: unknown) => {
    const problem = `cannot make a temporary directory in ${parent}: ${reasonOf(error)}`;
    throw new CommandError(
      EXIT.error,
      `${problem}. Choose another with ${flag ?? 'the variable TMPDIR'}`,
    );
  });
}

/** The directory will hold a whole store without encryption, so it is also removed if the command is interrupted. */
export async function withTemporaryDirectory<T>(
  parent: string,
  terminal: Interrupts,
  work: (directory: string) => Promise<T>,
): Promise<T> {
  const directory = await makeTemporaryDirectory(parent, 'kvorum-source-');
  const remove = (): void => removeAtExit(directory);
  const exit = (signal: NodeJS.Signals = 'SIGTERM'): void => {
    if (ignoredByCaller()?.includes(signal)) return;
    remove();
    // An exit would wait for a thread that reads a stalled pipe. Only process 1 outlives the signal.
    process.removeAllListeners(signal).kill(process.pid, signal);
    process.exit(EXIT.interrupted);
  };
  process.once('exit', remove);
  // Under nohup, the program has a listener that ignores the signal.
  if (process.listenerCount('SIGHUP') === 0) process.once('SIGHUP', exit);
  const stopListening = terminal.onInterrupt?.(exit);
  try {
    return await work(directory);
  } finally {
    stopListening?.();
    process.off('exit', remove).off('SIGHUP', exit);
    rmSync(directory, REMOVAL);
  }
}
