/** Automatic compactions (`--auto-compaction-mode`, `--auto-compaction-retention`). */
import type { ServerOptions } from '../../options.js';
import { PeriodicCompactor } from './periodic.js';
import { RevisionCompactor } from './revision.js';
import type { AutoCompactionDependencies, AutoCompactor } from './types.js';

export type { AutoCompactor } from './types.js';

/** Undefined if automatic compaction is disabled. */
export function createAutoCompactor(
  options: ServerOptions['autoCompaction'],
  dependencies: AutoCompactionDependencies,
): AutoCompactor | undefined {
  if (options.mode === 'periodic') {
    if (options.retentionMs <= 0) return undefined;
    return new PeriodicCompactor(options.retentionMs, dependencies);
  }
  if (options.retentionRevisions <= 0) return undefined;
  return new RevisionCompactor(options.retentionRevisions, dependencies);
}
