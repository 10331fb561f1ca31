/**
 * The store of a member: etcd's buckets on LevelDB.
 *
 * ```ts
 * const backend = await Backend.open({ path }, { clock, logger, onFailure });
 * backend.put('key', revisionBytes, keyValueBytes);     // the changes of one entry …
 * backend.closeEntry(entry.index, entry.term);          // … become durable together
 * if (backend.isFull) await backend.whenNotFull();      // before the next entry
 * for await (const batch of backend.scan('key', { gte, lt })) for (const [key, value] of batch) …
 * await backend.sync();                                 // before the WAL is truncated
 * ```
 */
export { Backend } from './backend.js';
export type { BucketName } from './buckets.js';
export { BUCKET_NAMES, Bucket, CONSISTENT_INDEX_KEY, TERM_KEY } from './buckets.js';
export { checkOpening, checkStore } from './check-store.js';
export { assertNoDamageNoted } from './damage-note.js';
export {
  BackendClosedError,
  BackendCorruptError,
  BackendFormatError,
  BackendLockedError,
  BackendReplacedError,
  damageBehind,
} from './errors.js';
export { DATA_FORMAT } from './format.js';
export { type FrozenState, recordsOf } from './frozen-state.js';
export { assertNotInUse } from './level-start.js';
export type { CheckProgress, RecordVisitor } from './leveldb/index.js';
export { hasReplaced, moveIntoPlace, type ReplaceStep, removeReplaced } from './replace.js';
export type { BackendView, ScanRange, SnapshotPosition } from './scan.js';
export { hadSpace, type SpaceRegion } from './space.js';
export { FILES_MAGIC, packFiles, type StoreFile, unpackFiles } from './store-files.js';
export type { RecordRun } from './write-buffer.js';
