import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Message, MessageType } from '../../src/raft/index.js';
import { bytes, entry, LoneNode } from './support/lone-node.js';

const { append, appendResponse, heartbeat, heartbeatResponse } = MessageType;
const raft = { appliesAhead: true, maxInflightMessages: 2 };

/** The indexes of the entries that go to member 2. */
const indexesIn = (sent: readonly Message[]): number[] =>
  sent.filter(({ to }) => to === 2n).flatMap(({ entries }) => entries.map(({ index }) => index));

describe('a follower', () => {
  it("gives a receipt for what matches the present leader's log, and for no more", () => {
    const node = new LoneNode({ raft, terms: [1, 1, 1] });
    const receiptIn = (term: number) => node.step({ type: heartbeat, from: 2n, term })[0]?.commit;
    assert.equal(receiptIn(2), 0);
    node.step({ type: append, from: 2n, term: 2, logTerm: 1, index: 1, entries: [entry(1, 2)] });
    assert.deepEqual([receiptIn(2), receiptIn(3)], [2, 0]);
  });
});

describe('a leader', () => {
  /** Member 2 has acknowledged entry 1, and has been sent 2 and 3. Entries 4 and 5 wait. */
  function withFullWindow(options = {}) {
    const node = new LoneNode({ raft: { ...raft, ...options } });
    node.becomeLeader();
    node.ack(2n, 1);
    const sent = [2, 3, 4, 5].flatMap(() => {
      node.raw.propose([bytes('0123456789')]);
      return node.sent();
    });
    assert.deepEqual(indexesIn(sent), [2, 3]);
    const receipt = (commit: number) =>
      indexesIn(node.step({ type: heartbeatResponse, from: 2n, term: 1, commit }));
    return { node, receipt };
  }

  it('sends more after a receipt, and commits nothing by it', () => {
    const { node, receipt } = withFullWindow();
    assert.deepEqual([receipt(0), receipt(3)], [[], [4, 5]]);
    assert.equal(node.raw.committedIndex, 1);
  });

  it('keeps to the size of the window', () => {
    const { receipt } = withFullWindow({ maxMessageSizeBytes: 20, maxInflightBytes: 20 });
    assert.deepEqual(receipt(3), []);
  });

  it('ignores a receipt beyond its log', () => {
    assert.deepEqual(withFullWindow().receipt(6), []);
  });

  it('sends again what the follower has lost since its receipt', () => {
    const { node, receipt } = withFullWindow();
    receipt(3);
    const rejection = { reject: true, index: 5, rejectHint: 1, logTerm: 1 };
    const sent = node.step({ type: appendResponse, from: 2n, term: 1, ...rejection });
    assert.deepEqual(indexesIn(sent), [2, 3, 4, 5]);
  });

  // From index 1 it would usually take a snapshot.
  for (const isReported of [false, true]) {
    it(`goes back only to the end of the log of a follower that has restarted without any acknowledgement (reported: ${isReported})`, () => {
      const node = new LoneNode({ raft, terms: [1, 1, 1, 1] });
      node.becomeLeader();
      const reply = { from: 2n, term: node.raw.term };
      node.step({ ...reply, type: heartbeatResponse, commit: 5 });
      const afterRestart = node.step({ ...reply, type: heartbeatResponse, commit: 0 });
      if (isReported) node.raw.reportUnreachable(2n);
      const rejection = { reject: true, index: 5, rejectHint: 3, logTerm: 1 };
      const sent = [
        ...afterRestart,
        ...node.step({ ...reply, type: appendResponse, ...rejection }),
        ...node.step({ ...reply, type: heartbeatResponse, commit: 0 }),
      ];
      assert.deepEqual([...new Set(indexesIn(sent))], [4, 5]);
    });
  }
});
