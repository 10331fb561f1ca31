import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { PeerRequestError } from '../../src/peer/index.js';
import { PeerHashes, StateCheck } from '../../src/server/services/corruption/index.js';
import { telling } from '../support/facts.js';
import { ManualClock } from '../support/manual-clock.js';
import { turns } from '../support/wait.js';

const USUAL = { appliedIndex: 9, revision: 20, compactedRevision: 10, hash: 1 };
type State = typeof USUAL & { isDown?: true; isEmpty?: true; tellsNoPosition?: true };

async function hashOf(state: State, asked: number) {
  const { hash, revision, compactedRevision: compactRevision, isEmpty } = state;
  const hashRevision = asked || revision;
  const refusal = (text: string) => new PeerRequestError('', 400, `required revision ${text}`);
  if (hashRevision > revision) throw refusal('is a future revision');
  if (hashRevision < compactRevision) throw refusal('has been compacted');
  return {
    hash,
    hashRevision,
    compactRevision,
    currentRevision: revision,
    ...(isEmpty && { isEmpty }),
  };
}

/** What comes of one comparison of three members, of which the first leads. */
async function outcomeOf(changes: readonly Partial<State>[]): Promise<string> {
  const clock = new ManualClock();
  const events: string[] = [];
  const members = changes.map((change, at) => ({
    id: BigInt(at + 1),
    name: `m${at}`,
    isLearner: false,
    peerUrls: [`${at}`],
    clientUrls: [],
    state: { ...USUAL, ...change },
  }));
  const reach = (url: string): State =>
    members.find(({ peerUrls, state }) => peerUrls[0] === url && !state.isDown)?.state ??
    assert.fail('down');
  const queries = {
    ...telling(async (url) => ({
      store: { dataFormat: 2, comparesHashes: false },
      position: reach(url).tellsNoPosition ? undefined : reach(url),
    })),
    hashKv: async (url: string, _: bigint, revision: number) => hashOf(reach(url), revision),
    askToCheck: async (url: string) => checks[Number(url)]?.checkSelf(),
  };
  const cluster = {
    clusterId: 1n,
    membersExcept: (own: bigint) => members.filter(({ id }) => id !== own),
  };
  const shared = {
    scope: clock.scope,
    queries,
    cluster,
    logger: silentLogger,
    reads: { async ready() {} },
  };
  const checks: StateCheck[] = members.map(
    ({ id, state }) =>
      new StateCheck(
        { memberId: id, intervalMs: 60_000 },
        {
          ...shared,
          store: {
            ...state,
            isReadable: true,
            hashByRevision: (revision) => hashOf(state, revision),
          },
          backend: {
            liveBytes: 0,
            reportDamage: () => events.push(`${id} is repaired`),
          },
          peerHashes: new PeerHashes({ localId: id }, shared),
          requests: { raiseAlarm: async () => void events.push('alarm') },
          driver: { isLeader: id === 1n, committedIndex: state.appliedIndex },
        },
      ),
  );
  const [leader = assert.fail()] = checks;
  leader.start();
  for (const durationMs of [60_000, 1000, 1000, 1000, 1000]) {
    clock.advance(durationMs);
    await turns();
  }
  if (leader.agreements > 0) events.push('agreement');
  if (leader.incompleteChecks > 0) events.push('incomplete');
  return events.join();
}

const bumped = (revision: number) => ({ revision, compactedRevision: revision, hash: revision });

const DIFFERENCES: Record<string, [odd: Partial<State>, others: Partial<State>]> = {
  'has another value': [{ hash: 2 }, {}],
  'was restored from an older snapshot': [{ revision: 19 }, {}],
  'was restored from a newer snapshot': [{ revision: 21 }, {}],
  'has bumped the revision of an older snapshot': [bumped(1000), bumped(1001)],
  'has bumped the revision of a newer snapshot': [bumped(1002), bumped(1001)],
  'lacks a compaction': [{ compactedRevision: 5 }, {}],
  'has lost all keys': [{ hash: 2, isEmpty: true }, {}],
};

for (const [what, [odd, others]] of Object.entries(DIFFERENCES)) {
  test(`a leader or follower that ${what} is repaired`, async () => {
    assert.equal(await outcomeOf([odd, others, others]), '1 is repaired');
    assert.equal(await outcomeOf([others, others, odd]), '3 is repaired');
  });
}

test('members from three different snapshots raise the alarm', async () => {
  assert.equal(await outcomeOf([1002, 1001, 1000].map(bumped)), 'alarm');
  assert.equal(await outcomeOf([20, 21, 22].map((revision) => ({ revision }))), 'alarm');
});

test('only a comparison with every member counts as agreement', async () => {
  assert.equal(await outcomeOf([{}, {}, {}]), 'agreement');
  assert.equal(await outcomeOf([{}, {}, { tellsNoPosition: true }]), 'agreement');
  assert.equal(await outcomeOf([{}, {}, { isDown: true }]), 'incomplete');
  assert.equal(await outcomeOf([{}, {}, { appliedIndex: 8, compactedRevision: 5 }]), 'incomplete');
  assert.equal(
    await outcomeOf([{}, {}, { tellsNoPosition: true, compactedRevision: 5 }]),
    'incomplete',
  );
});
