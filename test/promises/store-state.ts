/**
 * What a store of data format 3 has put off. It is read with LevelDB alone, and the keys are spelled out here, because
 * the stored directories must not change their meaning with `src/`.
 */
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';

export interface StoreState {
  readonly format: number;
  readonly hasListedDeletions: boolean;
  /** Where the revisions of a key are that was deleted before the last revision. */
  readonly deletedKey: 'in LevelDB' | 'only in the files' | 'gone';
  /** Whether the LevelDB of the revisions still has the other buckets. */
  readonly hasOldMetadata: boolean;
  readonly hasFiller: boolean;
}

const REVISION_PREFIX = 6;
const LIST_PREFIX = 12;
const FORMAT_KEY = Buffer.from('\x0bformat');
const FILLER_KEY = Buffer.from([7]);
/** See test/data/promises/make.mjs. */
const DELETED_KEY = '/revoked';

const USUAL: StoreState = {
  format: 3,
  hasListedDeletions: false,
  deletedKey: 'in LevelDB',
  hasOldMetadata: false,
  hasFiller: false,
};

/** By the name of the stored directory. */
export const STORED_STATES = {
  listed: {
    title: 'a directory with listed deletions',
    state: { ...USUAL, hasListedDeletions: true },
  },
  purged: {
    title: 'a directory after a physical compaction',
    state: { ...USUAL, deletedKey: 'only in the files' },
  },
  migrating: {
    title: 'a directory with the metadata of format 2 among its revisions',
    state: { ...USUAL, hasOldMetadata: true },
  },
  separating: {
    title: 'a directory with the filler of its migration',
    state: { ...USUAL, hasFiller: true },
  },
  defragmented: {
    title: 'a directory with the traces of a purge',
    state: { ...USUAL, deletedKey: 'gone' },
  },
} satisfies Record<string, { title: string; state: StoreState }>;

/** Only this commit purges in a physical compaction, and migrates with a filler. */
export const statesOf = (commit: string): (keyof typeof STORED_STATES)[] =>
  commit === '0a10b94b'
    ? ['listed', 'purged', 'migrating', 'separating']
    : ['listed', 'defragmented'];

export async function readStoreState(cleanup: Cleanup, dataDirectory: string): Promise<StoreState> {
  const backend = join(dataDirectory, 'member/backend');
  const isInFiles = readdirSync(backend)
    .filter((name) => /\.(ldb|log)$/.test(name))
    .some((name) => readFileSync(join(backend, name)).includes(DELETED_KEY));
  // LevelDB changes the files that it opens.
  const copy = temporaryDirectory(cleanup);
  cpSync(backend, copy, { recursive: true });
  const records = await recordsOf(copy);
  const metadata = await recordsOf(join(copy, 'metadata'));
  const isInLevelDb = records.some(([, value]) => value.includes(DELETED_KEY));
  const others = records
    .map(([key]) => key)
    .filter((key) => key[0] !== REVISION_PREFIX && !key.equals(FORMAT_KEY));
  return {
    format: Number(records.find(([key]) => key.equals(FORMAT_KEY))?.[1].readBigUInt64BE()),
    hasListedDeletions: metadata.some(([key]) => key[0] === LIST_PREFIX),
    deletedKey: isInLevelDb ? 'in LevelDB' : isInFiles ? 'only in the files' : 'gone',
    hasOldMetadata: others.some((key) => !key.equals(FILLER_KEY)),
    hasFiller: others.some((key) => key.equals(FILLER_KEY)),
  };
}

async function recordsOf(path: string): Promise<[Buffer, Buffer][]> {
  const database = new ClassicLevel<Buffer, Buffer>(path, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    createIfMissing: false,
  });
  try {
    return await database.iterator().all();
  } finally {
    await database.close();
  }
}
