/** Finds out what the argument of a command names, and makes a snapshot readable. */
import { existsSync, rmSync } from 'node:fs';
import { mkdtemp, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  BackupError,
  copyPlain,
  isSingleObject,
  isUrl,
  openStorage,
  plainPathOf,
  readCatalog,
  type SourceFile,
  sourceFileAt,
} from '../../backup/index.js';
import { systemClock } from '../../base/clock.js';
import { shellLine } from '../../base/shell-line.js';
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
  for (const part of await bothPartsOf(isPath ? pathToFileURL(text).href : text)) {
    if ((await readCatalog(part, systemClock).catch(() => [])).length === 0) continue;
    const list = shellLine('etcdutl', 'backup', 'list', text);
    throw new CommandError(
      EXIT.error,
      `${text} is a backup, not a snapshot file. Begin with: ${list}`,
    );
  }
  if (isPath) return work(text);
  throw new CommandError(EXIT.error, `there is no snapshot file at ${text}`);
}

/** Gives `work` the path of the file, or of a temporary copy if it is compressed or in a bucket. */
export async function withPlainFile<T>(
  file: SourceFile,
  parent: string,
  terminal: Interrupts,
  work: (path: string) => Promise<T>,
): Promise<T> {
  // `work` explains a file that cannot be read.
  const plain = await plainPathOf(file, nodeDisk).catch(() => String(file));
  if (plain !== undefined) return work(plain);
  return withTemporaryDirectory(parent, terminal, async (directory) => {
    const path = join(directory, 'snapshot.db');
    await copyPlain(file, path, nodeDisk);
    return work(path);
  });
}

/** The directory will hold a whole store without encryption, so it is also removed if the command is interrupted. */
export async function withTemporaryDirectory<T>(
  parent: string,
  terminal: Interrupts,
  work: (directory: string) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(parent, 'kvorum-source-'));
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  const exit = (): never => process.exit(EXIT.interrupted);
  process.once('exit', remove);
  // Under nohup, the program has a listener that ignores the signal.
  if (process.listenerCount('SIGHUP') === 0) process.once('SIGHUP', exit);
  const stopListening = terminal.onInterrupt?.(exit);
  try {
    return await work(directory);
  } finally {
    stopListening?.();
    process.off('exit', remove).off('SIGHUP', exit);
    remove();
  }
}
