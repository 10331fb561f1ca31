/**
 * Continuous backups: what they consist of, writing and reading them.
 *
 * ```ts
 * const backup = new Backup(options, { storage: openStorage('file:///backups'), source, clock, logger });
 * backup.start();
 * …
 * const { full, segments } = await planRestore(storage, await readCatalog(storage, clock), { unixMs });
 * ```
 */
export { acceptTimeline } from './accept.js';
export { Backup, MARK_INTERVAL_MS } from './backup.js';
export { isSingleObject } from './bucket-object.js';
export {
  chainsOf,
  farthest,
  filesOf,
  hasFile,
  hasKeys,
  listBackupFiles,
  mainLineageOf,
  newestRevisionOf,
  passedOver,
  readCatalog,
  segmentsAfter,
  type Timeline,
  timelinesOf,
} from './catalog.js';
export { disputeText, haveSameWriter, isDisputed } from './disputes.js';
export {
  AdvisedError,
  BackupError,
  DamageError,
  MomentError,
  skipDamage,
  WrongKeyError,
} from './errors.js';
export {
  type BackupFile,
  type Position,
  parseFileName,
  REVISION_STEP,
  timeName,
} from './file-names.js';
export { findForeignFiles } from './foreign-files.js';
export { readFullBackup } from './full-backup-file.js';
export { type HashRecord, readNewestHash } from './hash-record.js';
export { hasData, withoutIdleTimelines } from './idle-timelines.js';
export { identifiesTimeline } from './known-files.js';
export {
  ANY_LINEAGE,
  EMPTY_REVISION,
  isSameLineage,
  isUnrelated,
  unrelatedText,
} from './lineage.js';
export {
  lineageAt,
  type Moment,
  planRestore,
  type RestorePlan,
} from './restore-plan.js';
export { readSegment } from './segment.js';
export type { BackupSource, Provenance, StoreHash, StoreImage } from './source.js';
export { otherPartOf, readKey } from './storage/encrypted.js';
export { type OpenRecords, openRecords, openStorage } from './storage/open.js';
export type { ConditionalRecords, Replacement, VersionedRecord } from './storage/records.js';
export { ThrottledError } from './storage/records.js';
export {
  copyPlain,
  findSnapshotIn,
  isUrl,
  plainPathOf,
  type SourceFile,
  sourceFileAt,
  sourceUrl,
  unpacked,
} from './storage/source-file.js';
export type { BackupStorage } from './storage/storage.js';
export { findDamage } from './verify.js';
export { acceptLine, writeMark, writersOf } from './writer-marks.js';
