import { startThread } from '../../base/threads.js';
import type { TableDirectory } from '../../storage/backend/index.js';
import type { KeyValueHash } from '../types.js';
import type { RevisionLists } from './kept-revisions.js';
import type { SweepBounds, SweepOwner, SweepPace } from './sweep.js';
import {
  type PackedRemovals,
  SLOT_BYTES,
  type SweepAnswer,
  type SweepMessage,
  type SweepTask,
} from './sweep-messages.js';

const THREAD = new URL('./sweep-thread.js', import.meta.url);
/** The thread needs about 10 MB. If an error makes it use more, only the compaction fails. */
const THREAD_HEAP_MEGABYTES = 256;
/** Records queued for removal per turn: about a millisecond. */
const REMOVALS_PER_TURN = 1000;

/**
 * Removes old records with the help of a thread that reads and hashes them. With a million revisions, the
 * main thread then works for 1.0 s instead of 4.7 s. `directory` contains the table files. Rejects if the thread
 * fails, and with any error of the owner.
 */
export function sweepInThread(
  bounds: SweepBounds,
  kept: RevisionLists,
  pace: SweepPace,
  directory: TableDirectory,
  owner: SweepOwner,
): Promise<KeyValueHash> {
  const { previous, revision } = bounds;
  const { batchLimit, sleepIntervalMs } = pace;
  const task: SweepTask = { previous, revision, kept, directory, batchLimit, sleepIntervalMs };
  const worker = startThread(THREAD, {
    workerData: task,
    transferList: [kept.firstPuts.buffer, kept.others.buffer],
    resourceLimits: { maxOldGenerationSizeMb: THREAD_HEAP_MEGABYTES },
  });
  return new Promise((resolve, reject) => {
    let failure: unknown = new Error('mvcc: the sweep thread ended unexpectedly');
    let result: KeyValueHash | undefined;
    let removing: Promise<void> = Promise.resolve();
    const answer = (shouldContinue: SweepAnswer): void => worker.postMessage(shouldContinue);
    worker.on('message', (message: SweepMessage) => {
      if ('hash' in message) {
        result = message.hash;
        return;
      }
      removing = remove(message, owner).then(
        () => answer(true),
        (error: unknown) => {
          failure = error;
          answer(false);
        },
      );
    });
    worker.on('error', (error) => {
      failure = error;
    });
    // Wait until the thread has ended: only then the table files are no longer read. A failed thread may also
    // leave removals that are still being queued.
    worker.on('exit', () => {
      void removing.then(() => {
        if (result === undefined) reject(failure);
        else resolve(result);
      });
    });
  });
}

/** Queues the removals in several turns, as fast as the store accepts them, and pauses as required. */
async function remove(
  { removals: { keys, sizes }, lookedAt }: { removals: PackedRemovals; lookedAt: number },
  owner: SweepOwner,
): Promise<void> {
  const bytes = Buffer.from(keys.buffer, keys.byteOffset, keys.length);
  const count = sizes.length / 2;
  for (let at = 0; at < count; at++) {
    const slot = at * SLOT_BYTES;
    const key = bytes.subarray(slot, slot + (sizes[at * 2] as number));
    owner.remove(key, sizes[at * 2 + 1] as number);
    if (at % REMOVALS_PER_TURN === REMOVALS_PER_TURN - 1) await owner.sliceEnded(0);
  }
  await owner.sliceEnded(owner.waitMs(lookedAt));
}
