/**
 * MVCC: revisions, the key index, reads at a revision, watches, compaction and hashing, on top of a record
 * store. See {@link MvccStore}.
 */
export * from './errors.js';
export type { BrowseItem, KeySummary } from './inspect/browse.js';
export type { KeyVersion } from './inspect/history.js';
export type { Inspector } from './inspect/inspector.js';
export { ALL_KEYS, type KeyInterval } from './inspect/prefixes.js';
export type { RevisionSummary } from './inspect/revisions.js';
export type { PrefixUsage, UsageOrder } from './inspect/usage-result.js';
export {
  compareRecordValue,
  emptyMeta,
  hashValue,
  isValidRecord,
  readMetaInto,
  readRecordMeta,
  stripRecordValue,
} from './record.js';
export { RecordList } from './record-list.js';
export { RecordStream } from './record-stream.js';
export { Slice, type Steps } from './slice.js';
export { sortInSteps } from './sorter.js';
export { MvccStore } from './store.js';
export * from './types.js';
