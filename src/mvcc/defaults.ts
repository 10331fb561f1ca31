import { availableMemoryBytes } from '../base/process-limits.js';
import type { MvccOptions } from './types.js';

const DEFAULTS: Required<MvccOptions> = {
  cacheSizeBytes: 96 << 20,
  checkpointDueBytes: 64 << 20,
  toleratedDeadBytes: 4 << 20,
  compactionBatchLimit: 1000,
  compactionSleepIntervalMs: 10,
  // A few milliseconds. With this value, p99.9 of the event loop's delay was 13.7 ms while clients read lists
  // of 100 MB; with 8192 it was 14.9 ms.
  sliceWork: 4096,
  watchBatchRevisions: 1000,
  // A response has all events of a revision. etcd sends none above 2 GiB; headers and earlier revisions need a part.
  watchRevisionBytes: Math.min(2_000_000_000, availableMemoryBytes() / 4),
  watchProgressNotifyIntervalMs: 10 * 60 * 1000,
};

/** Fills in the defaults of a store's options. */
export function withDefaults(options: MvccOptions): Required<MvccOptions> {
  return { ...DEFAULTS, ...options };
}
