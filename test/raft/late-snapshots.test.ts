import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES, EMPTY_CONF_STATE, MessageType } from '../../src/raft/index.js';
import { LoneNode } from './support/lone-node.js';

const raft = { usesLateSnapshots: true };
const HEARTBEAT = { type: MessageType.heartbeat, from: 3n, term: 3 };
const confState = { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] };
const LATE = {
  type: MessageType.snapshot,
  from: 2n,
  term: 2,
  snapshot: { data: EMPTY_BYTES, metadata: { index: 2, term: 2, confState } },
};

describe('a snapshot of an earlier term', () => {
  it('is restored, and acknowledged to the present leader', () => {
    const node = new LoneNode({ raft, terms: [1, 1, 1] });
    node.step(HEARTBEAT);
    const sent = node.step(LATE).map(({ type, to, term, index }) => [type, to, term, index]);
    assert.deepEqual(sent, [[MessageType.appendResponse, 3n, 3, 2]]);
    assert.deepEqual([node.raw.leader, node.raw.committedIndex, node.raw.lastIndex], [3n, 2, 2]);
  });

  it('ends a campaign that cannot be won, and keeps the vote', () => {
    const node = new LoneNode({ raft, hardState: { term: 2, vote: 0n, commit: 0 } });
    node.raw.campaign();
    node.sent();
    assert.deepEqual(node.step(LATE), []);
    assert.equal(node.state, 'StateFollower');
    assert.deepEqual(node.storage.initialState().hardState, { term: 3, vote: 1n, commit: 2 });
  });

  it('changes nothing at a member that has its entries', () => {
    const node = new LoneNode({ raft, terms: [1, 2], hardState: { term: 2, vote: 0n, commit: 0 } });
    node.becomeLeader();
    assert.deepEqual(node.step(LATE), []);
    assert.deepEqual([node.raw.isLeader, node.terms], [true, [1, 2, 3]]);
  });

  it('is ignored without the option', () => {
    const node = new LoneNode();
    node.step(HEARTBEAT);
    assert.deepEqual([node.step(LATE), node.raw.lastIndex], [[], 0]);
  });
});
