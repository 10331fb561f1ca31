/**
 * The thread of a sweep. It reads the table files next to LevelDB, computes the hash, and tells its owner
 * which records to remove. Only the main thread writes, so that all writes have one order.
 */
import { readlinkSync } from 'node:fs';
import { setPriority } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { visitDirectory } from '../../storage/backend/table-reader.js';
import { encodeMainRevision } from '../revision-key.js';
import { KeptRevisions } from './kept-revisions.js';
import { Sweep } from './sweep.js';
import {
  RemovalList,
  type SweepAnswer,
  type SweepMessage,
  type SweepTask,
} from './sweep-messages.js';

/** "Below normal" of node:os. */
const PRIORITY = 10;

if (parentPort === null) throw new Error('mvcc: this file must run in a worker thread');
const owner = parentPort;
const { directory, previous, revision, kept, batchLimit, sleepIntervalMs } =
  workerData as SweepTask;

function post(message: SweepMessage, transfer: ArrayBuffer[]): void {
  owner.postMessage(message, transfer);
}

class Ended extends Error {}

/**
 * Sends the removals and resolves when the owner has received them. Send an empty list too, because the
 * owner's answer also says whether to continue.
 */
async function sendRemovals(removals: RemovalList, lookedAt: number): Promise<void> {
  const taken = removals.take();
  const answered = new Promise<SweepAnswer>((resolve) => owner.once('message', resolve));
  post({ removals: taken, lookedAt }, [taken.keys.buffer, taken.sizes.buffer]);
  if (!(await answered)) throw new Ended();
}

async function run(): Promise<void> {
  const sweep = new Sweep({ previous, revision }, new KeptRevisions(kept));
  const removals = new RemovalList();
  let lookedAt = 0;
  await visitDirectory(
    directory,
    { lt: encodeMainRevision(revision + 1) },
    (key, source, start, end) => {
      lookedAt++;
      if (sweep.look(key, source, start, end)) removals.add(key, end - start);
    },
    async () => {
      const restMs = (lookedAt * sleepIntervalMs) / batchLimit;
      const handed = sendRemovals(removals, lookedAt);
      lookedAt = 0;
      await Promise.all([handed, setTimeout(restMs)]);
    },
  );
  await sendRemovals(removals, lookedAt);
  post({ hash: sweep.hash }, []);
}

/**
 * Lowers the priority of this thread, so that serving requests comes first. Linux has a priority per thread.
 */
function lowerPriority(): void {
  try {
    const thread = Number(readlinkSync('/proc/thread-self').split('/').at(-1));
    setPriority(thread, PRIORITY);
  } catch {
    // Other systems do not support this, so keep the normal priority.
  }
}

lowerPriority();
// Not awaited: the bundle has this file as CommonJS. The owner gets a rejection as the thread's error.
void run()
  .catch((error: unknown) => {
    if (!(error instanceof Ended)) throw error;
  })
  .finally(() => owner.close());
