import { knob } from '../base/knob.js';
import { availableMemoryBytes } from '../base/process-limits.js';
import type { MvccOptions } from './types.js';

const CHECKPOINT_DUE_BYTES = knob('defaults.CHECKPOINT_DUE_BYTES', 64 << 20, [1000, 20_000]);
const TOLERATED_DEAD_BYTES = knob('defaults.TOLERATED_DEAD_BYTES', 4 << 20, [1, 10_000]);
/**
 * The work in one slice of a long read: a few milliseconds. With this value, p99.9 of the event loop's delay was
 * 13.7 ms while clients read lists of 100 MB; with 8192 it was 14.9 ms.
 */
const SLICE_WORK = knob('defaults.SLICE_WORK', 4096, [1, 2, 16]);
const WATCH_BATCH_REVISIONS = knob('defaults.WATCH_BATCH_REVISIONS', 1000, [1, 3]);

const DEFAULTS = {
  cacheSizeBytes: 96 << 20,
  compactionBatchLimit: 1000,
  compactionSleepIntervalMs: 10,
  // A response has all events of a revision. etcd sends none above 2 GiB; headers and earlier revisions need a part.
  watchRevisionBytes: Math.min(2_000_000_000, availableMemoryBytes() / 4),
  watchProgressNotifyIntervalMs: 10 * 60 * 1000,
};

/** Fills in the defaults of a store's options. */
export function withDefaults(options: MvccOptions): Required<MvccOptions> {
  return {
    ...DEFAULTS,
    checkpointDueBytes: CHECKPOINT_DUE_BYTES.value,
    toleratedDeadBytes: TOLERATED_DEAD_BYTES.value,
    sliceWork: SLICE_WORK.value,
    watchBatchRevisions: WATCH_BATCH_REVISIONS.value,
    ...options,
  };
}
