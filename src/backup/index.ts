/**
 * Continuous backups: what they consist of, writing and reading them.
 *
 * ```ts
 * const backup = new Backup(options, { storage: openStorage('file:///backups'), source, clock, logger });
 * backup.start();
 * …
 * const { base, logs } = await planRestore(storage, await readCatalog(storage, clock), { unixMs });
 * ```
 */
export { Backup, type BackupOptions, type BackupSource } from './backup.js';
export { readBaseFile } from './base-file.js';
export type { BaseImage } from './base-writer.js';
export {
  type Chain,
  chainsOf,
  type History,
  hasPiece,
  historiesOf,
  piecesOf,
  readCatalog,
} from './catalog.js';
export { BackupError } from './errors.js';
export { type LogPart, readLogPart } from './log-piece.js';
export {
  type Moment,
  planRestore,
  type RestorePlan,
} from './moment.js';
export type { Piece, Position } from './pieces.js';
export { readKey } from './storage/encrypted.js';
export { openStorage } from './storage/open.js';
export type { ConditionalRecords, Replacement, VersionedRecord } from './storage/records.js';
export type { BackupStorage } from './storage/storage.js';
export { type Findings, findDamage } from './verify.js';
