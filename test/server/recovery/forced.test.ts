import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { seededRandom } from '../../../src/base/random.js';
import {
  type ConfChange,
  ConfChangeType,
  confChangeEntryType,
  EMPTY_BYTES,
  EMPTY_CONF_STATE,
  type Entry,
  EntryType,
  encodeConfChange,
  MemoryStorage,
} from '../../../src/raft/index.js';
import { membersAfter } from '../../../src/server/state/log-membership.js';
import { forceNewCluster } from '../../../src/start/force-new-cluster.js';
import { MIN_TERM_JUMP } from '../../../src/start/term-jump.js';
import { createWal, nodeDisk, openWal } from '../../../src/storage/wal/index.js';
import { temporaryDirectory } from '../../support/directories.js';

const MEMBERS = { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] };
const APPLIED = { index: 0, term: 0, confState: undefined };
const COMMITTED = 3;
const DEPENDENCIES = { disk: nodeDisk, clock: systemClock, logger: silentLogger };

const write = (index: number): Entry => ({
  type: EntryType.normal,
  term: 2,
  index,
  data: Buffer.from(`write ${index}`),
});

function removal(index: number, nodeId: bigint): Entry {
  const change: ConfChange = {
    id: 9n,
    type: ConfChangeType.removeNode,
    nodeId,
    context: EMPTY_BYTES,
  };
  return { type: confChangeEntryType(change), term: 2, index, data: encodeConfChange(change) };
}

/** Forces a new cluster with member 1 of three, whose log has entries behind those that it knows as committed. */
async function forcedStorage(dir: string, uncommitted: readonly Entry[]): Promise<MemoryStorage> {
  const wal = await createWal({ directory: join(dir, 'wal') }, DEPENDENCIES, Buffer.alloc(4));
  const storage = new MemoryStorage();
  const entries = [write(1), write(2), write(COMMITTED), ...uncommitted];
  const hardState = { term: 2, vote: 2n, commit: COMMITTED };
  wal.append(hardState, entries, () => {});
  storage.append(entries);
  storage.setHardState(hardState);
  const log = {
    wal,
    storage,
    memberId: 1n,
    clusterId: 5n,
    bootstrapPeers: [],
    remotes: [],
    origin: '',
    confState: MEMBERS,
    snapshotIndex: 0,
  };
  await forceNewCluster(log, APPLIED, { logger: silentLogger, random: seededRandom(1) });
  await wal.close();
  return storage;
}

const entriesOf = (storage: MemoryStorage): Entry[] => [
  ...(storage.entries(1, storage.lastIndex() + 1, Number.MAX_SAFE_INTEGER) ?? []),
];

test('a forced new cluster keeps writes that were acknowledged before the survivor heard that they are committed', async (context) => {
  const storage = await forcedStorage(temporaryDirectory(context), [write(4), write(5)]);
  const entries = entriesOf(storage);
  assert.deepEqual(entries.slice(0, 5), [1, 2, 3, 4, 5].map(write));
  assert.deepEqual([...membersAfter(MEMBERS, entries).keys()], [1n]);
  assert.equal(storage.initialState().hardState.commit, storage.lastIndex());
});

test('a forced new cluster knows that the others are removed, if its log ends with that', async (context) => {
  const dir = temporaryDirectory(context);
  const storage = await forcedStorage(dir, [removal(4, 2n), removal(5, 3n)]);
  assert.equal(storage.lastIndex(), 5);
  assert.equal(storage.initialState().hardState.commit, 5);
});

test('a forced new cluster forgets that somebody wanted to remove the survivor', async (context) => {
  const storage = await forcedStorage(temporaryDirectory(context), [write(4), removal(5, 1n)]);
  // A follower may have committed what stands before the removal.
  assert.deepEqual(entriesOf(storage)[3], write(4));
  assert.deepEqual([...membersAfter(MEMBERS, entriesOf(storage)).keys()], [1n]);
  assert.equal(storage.initialState().hardState.commit, storage.lastIndex());
});

test('a forced new cluster starts again after a power loss that kept an entry of a new term, but not the hard state', async (context) => {
  const dir = temporaryDirectory(context);
  const storage = await forcedStorage(dir, [{ ...write(4), term: 3 }]);
  const { wal, entries, hardState } = await openWal({ directory: join(dir, 'wal') }, DEPENDENCIES);
  await wal.close();
  assert.deepEqual(
    entries.map(({ term }) => term),
    [2, 2, 2, 3, 3, 3],
  );
  assert.deepEqual([hardState.vote, hardState.commit], [0n, 6]);
  assert.ok(hardState.term >= 3 + MIN_TERM_JUMP);
  assert.deepEqual(storage.initialState().hardState, hardState);
});
