/** Keeps a file or directory open, to recognize it and to reach it whatever another program does with its name. */
import * as fs from 'node:fs';
import { stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { hasCode, promised } from './disk.js';

const open = promisify(fs.open);
const fstat = promisify(fs.fstat);
const EXACT = { bigint: true } as const;
const NOTHING_THERE = ['ENOENT', 'ENOTDIR', 'ESTALE'];

export interface Anchor {
  /** A path that leads to the directory even after a rename. Undefined if the system has none. */
  readonly alias: string | undefined;
  /** What a path leads to. An error proves nothing, so it counts as `same`. */
  compare(path: string): Promise<'same' | 'other' | 'missing'>;
  /** The alias must not be used afterwards: the system gives it to the next file that is opened. */
  release(): Promise<void>;
}

/** Undefined if the path cannot be opened, for example because it does not exist. */
export type TakeAnchor = (path: string) => Promise<Anchor | undefined>;

const isSame = (one: fs.BigIntStats, other: fs.BigIntStats): boolean =>
  one.ino === other.ino && one.dev === other.dev;

export const anchorsOf =
  (platform: NodeJS.Platform): TakeAnchor =>
  async (path) => {
    // Windows lets nobody move a directory with open files, and an anchor would prevent our own renames.
    if (platform === 'win32') return undefined;
    const descriptor = await open(path, 'r').catch(() => undefined);
    if (descriptor === undefined) return undefined;
    const release = (): Promise<void> =>
      promised((done) => fs.close(descriptor, done)).catch(() => {});
    try {
      // While it is open, no other file gets its inode's number.
      const own = await fstat(descriptor, EXACT);
      const compare: Anchor['compare'] = async (name) => {
        try {
          const found = await stat(name, EXACT);
          // An overlay file system may renumber a directory at its first change.
          const isOwn = isSame(found, own) || isSame(found, await fstat(descriptor, EXACT));
          return isOwn ? 'same' : 'other';
        } catch (error) {
          return NOTHING_THERE.some((code) => hasCode(error, code)) ? 'missing' : 'same';
        }
      };
      const alias = `/proc/self/fd/${descriptor}/.`;
      // A sandbox may lack /proc.
      const mayHaveAlias = platform === 'linux' && own.isDirectory();
      const reached = mayHaveAlias ? await stat(alias, EXACT).catch(() => undefined) : undefined;
      return { alias: reached && isSame(reached, own) ? alias : undefined, compare, release };
    } catch {
      await release();
      return undefined;
    }
  };

/** Puts the path that the operator knows into an error that names an alias. Returns the error. */
export function replaceAliasInError<Failure>(error: Failure, alias: string, path: string): Failure {
  if (!(error instanceof Error) || alias === path) return error;
  for (const field of ['message', 'stack', 'path', 'dest']) {
    const text: unknown = Reflect.get(error, field);
    if (typeof text === 'string') Reflect.set(error, field, text.split(alias).join(path));
  }
  replaceAliasInError(error.cause, alias, path);
  return error;
}
