import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PeerFormats } from '../../../src/server/snapshots/peer-formats.js';
import { DATA_FORMAT } from '../../../src/storage/backend/index.js';
import { telling } from '../../support/facts.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns } from '../../support/wait.js';

const KVORUM = { dataFormat: DATA_FORMAT, comparesHashes: false };
/** An etcd, or a kvorum that does not know the question. */
const OTHER = undefined;

function setUp({ liveBytes = 1e9, comparesHashes = false } = {}) {
  const clock = new ManualClock();
  const peer = { answer: async (): Promise<typeof KVORUM | undefined> => KVORUM };
  const member = { id: 2n, name: '', isLearner: false, peerUrls: ['http://b'], clientUrls: [] };
  const formats = new PeerFormats(
    { memberId: 1n, comparesHashes },
    {
      clock,
      backend: { liveBytes },
      queries: telling(async () => ({ store: await peer.answer() })),
      cluster: { member: () => member, membersExcept: () => [member] },
    },
  );
  return { clock, peer, formats };
}

test('only a kvorum with the same data format gets files', async () => {
  const { peer, formats } = setUp();
  assert.equal(await formats.takesFiles(2n), true);
  peer.answer = async () => ({ ...KVORUM, dataFormat: DATA_FORMAT + 1 });
  assert.equal(await formats.takesFiles(2n), false);
  peer.answer = async () => OTHER;
  assert.equal(await formats.takesFiles(2n), false);
  peer.answer = () => Promise.reject(new Error('refused'));
  await assert.rejects(formats.takesFiles(2n), /refused/);
});

test('compactions hash for an etcd, for whoever compares hashes, and in small stores', async () => {
  assert.equal(await setUp({ liveBytes: 1000 }).formats.areHashesWanted(), true);
  assert.equal(await setUp({ comparesHashes: true }).formats.areHashesWanted(), true);
  const { peer, formats } = setUp();
  assert.equal(await formats.areHashesWanted(), false);
  peer.answer = async () => ({ ...KVORUM, comparesHashes: true });
  assert.equal(await formats.areHashesWanted(), true);
  peer.answer = async () => OTHER;
  assert.equal(await formats.areHashesWanted(), true);
});

test('a member that is down or hangs counts as what it was', async () => {
  const { clock, peer, formats } = setUp();
  peer.answer = async () => OTHER;
  await formats.areHashesWanted();
  peer.answer = () => Promise.reject(new Error('refused'));
  assert.equal(await formats.areHashesWanted(), true);
  peer.answer = () => new Promise(() => {});
  const answer = formats.areHashesWanted();
  await turns();
  clock.advance(500);
  assert.equal(await answer, true);
});
