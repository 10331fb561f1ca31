/**
 * A member that ends between any two writes of its log, its snapshot files and its backend; then another
 * leader that has all entries; then a second end. The directory opens each time, with all that the
 * member confirmed, and in the end it agrees with a member that never ended.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { type Entry, EntryType } from '../../../src/raft/index.js';
import { DatabaseSnapshot } from '../../../src/server/snapshots/database-snapshot.js';
import { copyDataDirectory } from '../../durability/support/data-directory.js';
import { makeTemporaryDirectory, removeDirectory } from '../../support/directories.js';
import { isFull, isLong } from '../../support/size.js';
import { until } from '../../support/wait.js';
import { Follower, type FollowerOptions, type Leader, putEntry } from './follower.js';
import { type Moment, Moments } from './moments.js';

const SNAPSHOT_INDEX = 30;
const LAST_INDEX = 40;
/** What is applied stays in memory: the log alone has it at the next start. */
const LAGGING = { backendBatchIntervalMs: 3_600_000, backendBatchLimit: 1_000_000 };
/** The WAL is truncated at every chance, and the backend holds what was before. */
const CUTTING = { snapshotCount: 4, snapshotCatchupEntries: 2 };

/** The revision and the hash of all records. */
type State = readonly [revision: number, hash: number];

const empty = (index: number, term: number): Entry => ({
  type: EntryType.normal,
  term,
  index,
  data: Buffer.alloc(0),
});
const puts = (first: number, last: number, term: number, value?: string): Entry[] =>
  Array.from({ length: last - first + 1 }, (_, at) => putEntry(first + at, term, value));

describe('a member that ends between any two writes', () => {
  const directory = makeTemporaryDirectory();
  after(() => removeDirectory(directory));
  /** By index of the last applied entry. */
  const expected = new Map<number, State>();
  let log: readonly Entry[] = [];
  let moments: readonly Moment[] = [];

  before(async () => {
    const never = await Follower.open(join(directory, 'never'));
    await until(() => never.appliedIndex === 3);
    const bootstrapEntries = never.data.log.storage.entries(1, 4, Number.MAX_SAFE_INTEGER) ?? [];
    const common = [...bootstrapEntries, empty(4, 2), ...puts(5, 12, 2)];
    log = [...common, empty(13, 3), ...puts(14, LAST_INDEX, 3)];
    const first: Leader = { term: 2, log: [...common, ...puts(13, 15, 2, 'never committed')] };
    const second: Leader = { term: 3, log };
    let database: Buffer = Buffer.alloc(0);
    for (let index = 3; index <= LAST_INDEX; index++) {
      if (index > 3) await never.append(second, index - 1, index, index);
      expected.set(index, await stateOf(never));
      if (index === SNAPSHOT_INDEX) database = await exportOf(never);
    }
    await never.stop();
    moments = await live(first, second, database);
  });

  async function live(first: Leader, second: Leader, database: Buffer): Promise<Moment[]> {
    const recorded = new Moments(join(directory, 'live'));
    const follower = await recorded.open(CUTTING);
    await until(() => follower.appliedIndex === 3);
    await follower.append(first, 3, 8, 3);
    await follower.append(first, 8, 12, 10);
    await follower.append(first, 12, 15, 12);
    await follower.install(second, SNAPSHOT_INDEX, database);
    // These come while the snapshot is loaded.
    await follower.append(second, SNAPSHOT_INDEX, 35, 33);
    await follower.append(second, 35, LAST_INDEX, LAST_INDEX);
    await follower.stop();
    return recorded.all;
  }

  /** The second run, on a directory that a crash left, and the opening of what the next one leaves. */
  async function goOn(dataDir: string, moment: Moment, options: FollowerOptions): Promise<void> {
    const third: Leader = { term: 4, log };
    // In a long run, the second end comes between any two writes, too.
    const recorded = new Moments(dataDir, isLong ? 'all' : 'none');
    const once = await recorded.open(options);
    await requireSound(once, moment);
    await once.append(third, once.replica.driver.committedIndex, LAST_INDEX, LAST_INDEX);
    recorded.add('the end');
    await once.stop();
    removeDirectory(dataDir);
    for (const next of recorded.all) {
      const twice = await Follower.open(next.killed, options);
      await requireSound(twice, next);
      await twice.append(third, twice.replica.driver.committedIndex, LAST_INDEX, LAST_INDEX);
      assert.deepEqual(await stateOf(twice), expected.get(LAST_INDEX), next.operation);
      await twice.stop();
      for (const path of [next.killed, next.withoutPower]) removeDirectory(path);
    }
  }

  /** Whatever was confirmed is there, and what is committed makes a state that was. */
  async function requireSound(follower: Follower, { confirmed }: Moment): Promise<void> {
    const { index, term } = confirmed;
    const { storage } = follower.data.log;
    if (index >= storage.firstIndex()) assert.equal(storage.term(index), term, `entry ${index}`);
    const { driver } = follower.replica;
    await until(() => follower.appliedIndex >= Math.max(3, driver.committedIndex));
    assert.deepEqual(await stateOf(follower), expected.get(follower.appliedIndex));
  }

  for (const [way, what, directoryOf, options] of [
    [0, 'by a kill', ({ killed }: Moment) => killed, LAGGING],
    [1, 'by a loss of power', ({ withoutPower }: Moment) => withoutPower, LAGGING],
    [2, 'by a kill, and then cuts its log', ({ killed }: Moment) => killed, CUTTING],
  ] as const) {
    it(`${what}, opens and goes on, ends once more, and agrees with the others`, async (test) => {
      const failed: string[] = [];
      // At quick size, each way takes another ninth of the moments.
      const left = [...moments.entries()].filter(([number]) => isFull || number % 9 === 3 * way);
      const work = async (): Promise<void> => {
        for (let next = left.pop(); next !== undefined; next = left.pop()) {
          const [number, moment] = next;
          const dataDir = join(directory, `copy-${number}`);
          copyDataDirectory(directoryOf(moment), dataDir);
          await goOn(dataDir, moment, options).catch((error: unknown) => {
            failed.push(`${number}, before "${moment.operation}": ${String(error)}`);
          });
        }
      };
      // They wait for the disk most of the time.
      await Promise.all(Array.from({ length: 8 }, work));
      test.diagnostic(`${moments.length} moments`);
      assert.deepEqual(failed, []);
    });
  }
});

async function stateOf({ data }: Follower): Promise<State> {
  const { store } = data.state;
  return [store.revision, (await store.hashByRevision(store.revision)).hash];
}

async function exportOf({ data }: Follower): Promise<Buffer> {
  const snapshot = await DatabaseSnapshot.open(data.state.backend);
  const blocks: Buffer[] = [];
  for await (const block of snapshot.blocks()) blocks.push(Buffer.from(block));
  await snapshot.close();
  return Buffer.concat(blocks);
}
