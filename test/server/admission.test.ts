import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  createMessage,
  EntryType,
  type Message,
  MessageType,
  ProposalDroppedError,
} from '../../src/raft/index.js';
import { Admission, MAX_FORWARDED_WAIT_MS } from '../../src/server/admission.js';
import { MemberMetrics } from '../../src/server/metrics.js';
import { FIRST_DECISION } from '../../src/server/space/space-state.js';
import { ENTRY_OVERHEAD_BYTES } from '../../src/storage/wal/index.js';
import { ManualClock } from '../support/manual-clock.js';

const MIB = 2 ** 20;
const MAX_BYTES = 4 * MIB;

/** A leader of term 1 whose Raft takes `acceptedBytes` more, on a disk with `freeBytes`. */
function createAdmission() {
  const clock = new ManualClock();
  const metrics = new MemberMetrics();
  const node = { isLeader: true, term: 1, proposalTerm: 1 };
  const state = { acceptedBytes: -1, freeBytes: Infinity, promisedBytes: 0 };
  const logged: string[] = [];
  const sizeOf = (entries: readonly Uint8Array[]) =>
    entries.reduce((sum, { length }) => sum + length, 0);
  const admission = new Admission(MAX_BYTES, {
    clock,
    node,
    metrics,
    alarms: { isRaised: () => false },
    space: { explanation: undefined },
    freeSpace: {
      decision: FIRST_DECISION,
      sizeOf,
      costOf: (entries) => ({
        sizeBytes: sizeOf(entries),
        work: entries.length > 0 ? 'put' : undefined,
      }),
      leftFor: () => state.freeBytes - state.promisedBytes,
      measuredFor: () => Infinity,
      promise(sizeBytes) {
        state.promisedBytes += sizeBytes;
      },
      refuseWrite() {},
      forgetWrites() {},
      onStale() {},
    },
    driver: {
      propose: () => assert.fail('no own write'),
      process() {},
      stepProposal({ entries }: Message) {
        const texts = entries.map(({ data }) => Buffer.from(data).toString().trim());
        if (texts.includes('invalid')) throw new ProposalDroppedError('invalid');
        const sizeBytes = sizeOf(entries.map(({ data }) => data));
        if (sizeBytes > state.acceptedBytes) throw new ProposalDroppedError('leader-transferring');
        state.acceptedBytes -= sizeBytes;
        logged.push(...texts.map((text, at) => (entries[at]?.type ? `change ${text}` : text)));
      },
    },
  });
  const forward = (text: string, term = 0, type: EntryType = EntryType.normal): void => {
    const entries = [{ term: 0, index: 0, type, data: Buffer.from(text) }];
    admission.receive(createMessage({ type: MessageType.propose, from: 2n, term, entries }));
  };
  const review = (acceptedBytes = Infinity): string[] => {
    state.acceptedBytes = acceptedBytes;
    admission.reviewWaiting();
    return logged.splice(0);
  };
  return { clock, node, state, forward, review, dropped: metrics.droppedProposals };
}

describe('writes of other members that cannot enter the log now', () => {
  it('enter later, once and in order, as far as Raft takes them', () => {
    const { forward, review, state } = createAdmission();
    for (const text of ['a', 'b', 'c']) forward(text.padEnd(MIB));
    forward('d', 0, EntryType.confChange);
    forward('e');
    assert.deepEqual(review(1.5 * MIB), ['a']);
    assert.equal(state.promisedBytes, MIB);
    assert.deepEqual(review(), ['b', 'c', 'change d', 'e']);
    assert.deepEqual(review(), []);
  });

  it('have one deadline, whether they wait for Raft or for disk space', () => {
    const { clock, state, forward, review, dropped } = createAdmission();
    forward('old');
    clock.advance(MAX_FORWARDED_WAIT_MS - 400);
    forward('new');
    state.freeBytes = 0;
    assert.deepEqual(review(), []);
    clock.advance(400);
    state.freeBytes = Infinity;
    assert.deepEqual([review(), dropped.timeout], [['new'], 1]);
  });

  it('are passed on by a former leader, unless their sender repeats them', () => {
    const { node, forward, review, dropped } = createAdmission();
    forward('stamped', 1);
    forward('not stamped');
    Object.assign(node, { isLeader: false, term: 2, proposalTerm: 2 });
    assert.deepEqual([review(), dropped.new_term], [['not stamped'], 1]);
  });

  it('are not kept if they never can enter, or are too large', () => {
    const { forward, review, dropped } = createAdmission();
    forward('invalid');
    forward('large'.padEnd(MAX_BYTES));
    forward('small');
    assert.deepEqual([review(), dropped.invalid, dropped.queue_full], [['small'], 1, 1]);
  });

  it('are not kept without end if they are empty', () => {
    const { forward, review, dropped } = createAdmission();
    const keptCount = Math.floor(MAX_BYTES / ENTRY_OVERHEAD_BYTES);
    for (let count = 0; count < keptCount + 10; count++) forward('');
    assert.deepEqual([review().length, dropped.queue_full], [keptCount, 10]);
  });
});
