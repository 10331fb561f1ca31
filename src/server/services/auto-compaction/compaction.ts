import { errorText, isEtcdError } from '../../../base/errors.js';
import type { LogFields } from '../../../base/logger.js';
import type { AutoCompactionDependencies } from './types.js';

/** An automatic compaction and its description for the log. */
export interface Compaction {
  readonly mode: 'periodic' | 'revision';
  readonly revision: number;
  /** Fields that describe the retention. */
  readonly fields: LogFields;
  /** When a failed compaction is retried. */
  readonly retryIntervalMs: number;
}

/** Runs a compaction and logs the result. Resolves to whether the revision is compacted now. */
export async function runCompaction(
  { mode, revision, fields, retryIntervalMs }: Compaction,
  { clock, logger, requests }: AutoCompactionDependencies,
): Promise<boolean> {
  logger.info(`starting auto ${mode} compaction`, { revision, ...fields });
  const startMs = clock.nowMs();
  try {
    await requests.compact(revision);
  } catch (error) {
    // Somebody else has already compacted this revision, which is fine.
    if (!(error instanceof Error) || !isEtcdError(error, 'Compacted')) {
      logger.warn(`failed auto ${mode} compaction`, {
        revision,
        ...fields,
        'retry-interval': `${retryIntervalMs}ms`,
        error: errorText(error),
      });
      return false;
    }
  }
  const took = `${(clock.nowMs() - startMs).toFixed(3)}ms`;
  logger.info(`completed auto ${mode} compaction`, { revision, ...fields, took });
  return true;
}
