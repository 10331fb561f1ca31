/**
 * Reads and repairs LevelDB's files: its binding scans slowly and gives no access to the logs.
 *
 * This relies on the format of LevelDB 1.20, which is part of classic-level. The files doc/impl.md,
 * doc/log_format.md and doc/table_format.md in LevelDB's repository describe it:
 * - `CURRENT` contains the name of the manifest. The manifest lists the tables of each level and the oldest
 *   log in use.
 * - A log has one record per batch, which starts with the batch's sequence number and count.
 * - A table contains sorted internal keys in blocks with checksums. The binding is opened without compression
 *   and with the bytewise comparator.
 *
 * All data is validated when it is read: checksums, the magic number of tables, the tags in the manifest, and
 * the order of sequence numbers. Invalid files are refused with BackendCorruptError. Files are
 * modified or added only while LevelDB is closed. The tests of the backend read files written by
 * the binding, so they fail if another version of the binding changes the format.
 */
export { DeadRangeFinder, livingParts } from './dead-ranges.js';
export { compareKeys, userKeyOf } from './internal-key.js';
export { LinkedLogs } from './linked-logs.js';
export { listLogs, logSizeBytes, repairLogs, syncLogs } from './logs.js';
export { type Manifest, ManifestReader, type TableFile, type TableSource } from './manifest.js';
export { repairManifest } from './manifest-repair.js';
export { adoptTables, manifestFiles, replaceManifest } from './manifest-writer.js';
export {
  type CheckProgress,
  checkBeforeOpening,
  checkDirectory,
  checkTables,
  forgetStarts,
  verifyTable,
  verifyTableBytes,
} from './table-check.js';
export { tableName } from './table-cursor.js';
export { NewestRecords, type RecordVisitor, visitTables } from './table-scan.js';
export { walkTables } from './table-walk.js';
