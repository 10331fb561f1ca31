import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ConfChangeType, EMPTY_BYTES, MessageType } from '../../src/raft/index.js';
import { bytes, entry, LoneNode } from './support/lone-node.js';

const raft = { stampsProposals: true };
const { append, heartbeat, propose } = MessageType;

/** The term in the message with which a follower sends a proposal. */
function stampOf(node: LoneNode): number | undefined {
  node.raw.propose([bytes('a')]);
  const stamp = node.sent().find(({ type }) => type === propose)?.term;
  assert.equal(node.raw.proposalTerm, stamp);
  return stamp;
}

describe('a follower stamps', () => {
  const MARKED = { type: heartbeat, from: 2n, term: 3, logTerm: 3 };

  it('only what goes to a leader that has marked its heartbeat in this term', () => {
    const node = new LoneNode({ raft });
    const stamps = [
      { ...MARKED, logTerm: 0 },
      MARKED,
      { type: append, from: 2n, term: 4 },
      { ...MARKED, term: 4 },
    ].map((message) => {
      node.step(message);
      return stampOf(node);
    });
    assert.deepEqual(stamps, [0, 3, 0, 0]);
  });

  it('nothing without the option', () => {
    const node = new LoneNode();
    node.step(MARKED);
    assert.equal(stampOf(node), 0);
  });

  it("neither a change of members nor another member's proposal", () => {
    const node = new LoneNode({ raft });
    node.step(MARKED);
    const change = { id: 0n, type: ConfChangeType.addNode, nodeId: 4n, context: EMPTY_BYTES };
    node.raw.proposeConfChange(change);
    const sent = node.step({ type: propose, from: 3n, entries: [entry(0, 0, 'a')] });
    assert.deepEqual(
      sent.map(({ term }) => term),
      [0, 0],
    );
  });
});

describe('a leader', () => {
  it('marks a heartbeat as soon as it is elected', () => {
    const node = new LoneNode({ raft });
    const beats = node.becomeLeader().filter(({ type }) => type === heartbeat);
    assert.deepEqual(
      beats.map(({ logTerm }) => logTerm),
      [1, 1],
    );
  });

  it('takes a proposal of its term, or without one', () => {
    const node = new LoneNode({ raft, hardState: { term: 1, vote: 0n, commit: 0 } });
    node.becomeLeader();
    const taken = [1, 2, 0].map((term) => {
      const { lastIndex } = node.raw;
      node.step({ type: propose, from: 2n, term, entries: [entry(0, 0, 'a')] });
      return node.raw.lastIndex > lastIndex;
    });
    assert.deepEqual(taken, [false, true, true]);
  });

  it('forwards no stamped proposal once it follows another', () => {
    const node = new LoneNode({ raft });
    node.becomeLeader();
    node.step({ type: heartbeat, from: 3n, term: 2, logTerm: 2 });
    const late = { type: propose, from: 2n, term: 1, entries: [entry(0, 0, 'a')] };
    assert.deepEqual(node.step(late), []);
  });
});
