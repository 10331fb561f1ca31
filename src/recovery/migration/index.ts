/**
 * Conversion between etcd and kvorum without a running member. `take-over.ts` converts etcd's data at the
 * start of a member.
 *
 * ```ts
 * await returnToEtcd({ dataDir, walDir: '', outputDir, targetVersion: '3.6' }, { disk, clock, logger });
 * ```
 */
export { MigrationRefusedError } from './errors.js';
export { forgetEtcd } from './forget.js';
export { checkMigration, type MigrationCheck } from './migration-check.js';
export { returnToEtcd } from './return-to-etcd.js';
