/**
 * What earlier versions have left in a store, and how it is repaired. Callers take each repair from this table, so the
 * compiler finds all that can go with a row.
 *
 * Some things need no repair: a checkpoint of another format is not trusted, and `PURGES` and `wal/synced` may be missing.
 */
import { addChecksums } from './add-checksums.js';
import { FIRST_SPLIT_FORMAT, LIVE_KEY, OLD_LOCAL_PREFIX } from './buckets.js';
import { cutTables, mergeGroups, needsCuts, needsMerges } from './cut-tables.js';
import type { KeyValueStore, StoreBatch } from './key-value-store.js';
import {
  type Manifest,
  type ManifestReader,
  replaceManifest,
  splitKeys,
  writeAgain,
} from './leveldb/index.js';
import { migrate } from './migrate.js';
import { removeOldMetadata } from './old-metadata.js';

const FIRST_FORMAT_WITH_CHECKSUMS = 2;
const OLD_LIVE_KEY = Buffer.concat([Buffer.from([OLD_LOCAL_PREFIX]), LIVE_KEY]);
/** LevelDB holds every table of its manifest in memory while it opens, also those that are gone. */
export const LONG_MANIFEST_BYTES = 2 << 20;
/** More than the manifest needs for a table of revisions. */
const MANIFEST_BYTES_PER_TABLE = 128;
/** A start shortens a list of deleted records that has this many times its limit. */
export const LONG_LIST_FACTOR = 8;

interface DeletedList {
  readonly listBytes: number;
  readonly listLimitBytes: number;
  shortenList(targetBytes: number): Promise<void>;
}

/** Without `isIn` or `find`, the repair itself looks whether there is work. */
interface OldLayout {
  /** The last version with builds that wrote it as a rule; see "Versions" in docs/compatibility.md. */
  readonly lastVersion: '0.1.0' | '0.2.0' | 'early 0.3.0';
  readonly isIn?: (...evidence: never[]) => boolean | Promise<boolean>;
  readonly find?: (source: never) => unknown;
  readonly repair: (...parts: never[]) => unknown;
}

export const OLD_LAYOUTS = {
  /** The statistics lie before all buckets. They move when they next change. */
  oldStatistics: {
    lastVersion: '0.1.0',
    find: (store: Pick<KeyValueStore, 'getSync'>) => store.getSync(OLD_LIVE_KEY),
    repair: (batch: Pick<StoreBatch, 'del'>) => batch.del(OLD_LIVE_KEY),
  },
  /** The versions of a key are in two tables of one level. A start writes the newest again. */
  splitKeys: { lastVersion: '0.1.0', find: splitKeys, repair: writeAgain },
  /** Records have no checksums. The metadata gets them in the migration, and the revisions after a scrub. */
  bareRecords: {
    lastVersion: '0.1.0',
    isIn: (format: number) => format < FIRST_FORMAT_WITH_CHECKSUMS,
    repair: addChecksums,
  },
  /** One LevelDB has everything. A start copies the metadata. A new store is created in the same way. */
  oneDatabase: {
    lastVersion: '0.2.0',
    isIn: (format: number) => format < FIRST_SPLIT_FORMAT,
    repair: migrate,
  },
  /** The originals of that copy lie beside the revisions. They go when space is freed. */
  oldMetadata: { lastVersion: '0.2.0', repair: removeOldMetadata },
  /** The manifest has grown for a whole run, as it still does without hard links. A start replaces it. */
  longManifest: {
    lastVersion: 'early 0.3.0',
    isIn: ({ position }: ManifestReader, { levels }: Manifest) =>
      position.validBytes > levels.flat().length * MANIFEST_BYTES_PER_TABLE + LONG_MANIFEST_BYTES,
    repair: replaceManifest,
  },
  /** Tables span the store. A start cuts them. */
  wideTables: { lastVersion: 'early 0.3.0', isIn: needsCuts, repair: cutTables },
  /** Tables overlap, as those pieces do, and the disk has no room for them twice. A start merges them. */
  overlappingTables: { lastVersion: 'early 0.3.0', isIn: needsMerges, repair: mergeGroups },
  /** The list of deleted revisions is so long that the index and the caches may not fit into memory. A start shortens it. */
  longList: {
    lastVersion: 'early 0.3.0',
    isIn: (list: DeletedList) => list.listBytes > LONG_LIST_FACTOR * list.listLimitBytes,
    repair: (list: DeletedList) => list.shortenList((LONG_LIST_FACTOR * list.listLimitBytes) / 2),
  },
} as const satisfies Record<string, OldLayout>;
