/**
 * Continuous backups: what they consist of, writing and reading them.
 *
 * ```ts
 * const backup = new Backup(options, { place: openPlace('file:///backups'), source, clock, logger });
 * backup.start();
 * …
 * const { base, logs } = await planRestore(place, await readCatalog(place, clock), { unixMs });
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
export { readKey } from './encrypted-place.js';
export { BackupError } from './errors.js';
export { type LogPart, readLogPart } from './log-piece.js';
export {
  type Moment,
  planRestore,
  type RestorePlan,
} from './moment.js';
export type { Piece, Position } from './pieces.js';
export type { Place } from './place.js';
export { openPlace } from './places.js';
export { type Findings, findDamage } from './verify.js';
