import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeMember, encodePromotion, type Member } from '../../../src/membership/index.js';
import {
  ConfChangeType,
  type ConfState,
  EMPTY_CONF_STATE,
  type Entry,
  EntryType,
  encodeConfChange,
} from '../../../src/raft/index.js';
import {
  correctedMembers,
  MembershipDamageError,
} from '../../../src/recovery/migration/etcd-membership.js';

const member = (id: bigint, isLearner = false): Member => ({
  id,
  isLearner,
  name: `m${id}`,
  peerUrls: [`http://m${id}:2380`],
  clientUrls: [],
});

const start = (voters: bigint[], learners: bigint[] = []): ConfState => ({
  ...EMPTY_CONF_STATE,
  voters,
  learners,
});

function entry(type: ConfChangeType, nodeId: bigint, context: string): Entry {
  const data = encodeConfChange({ id: 1n, type, nodeId, context: Buffer.from(context) });
  return { type: EntryType.confChange, term: 1, index: 1, data };
}

const promotion = entry(ConfChangeType.addNode, 2n, encodePromotion(2n));
const addition = entry(ConfChangeType.addNode, 2n, encodeMember(member(2n)));
const removal = entry(ConfChangeType.removeNode, 2n, '');

describe('the members in a database of etcd', () => {
  it('stay as they are if the log says the same', () => {
    const members = [member(1n), member(2n, true)];
    const log = { start: start([1n], [2n]), inSnapshot: [], applied: [], later: [promotion] };
    assert.equal(correctedMembers({ members, removedIds: [] }, log), members);
  });

  it('stay as they are if nobody knows better', () => {
    const members = [member(1n), member(2n)];
    const log = { start: undefined, inSnapshot: [], applied: [], later: [] };
    assert.equal(correctedMembers({ members, removedIds: [] }, log), members);
  });

  it('have the vote that a promotion in the log gave them (etcd issue 19557)', () => {
    const members = [member(1n), member(2n, true)];
    const log = { start: start([1n], [2n]), inSnapshot: [], applied: [promotion], later: [] };
    assert.deepEqual(correctedMembers({ members, removedIds: [] }, log), [member(1n), member(2n)]);
    const afterwards = { start: start([1n, 2n]), inSnapshot: [], applied: [], later: [] };
    assert.deepEqual(correctedMembers({ members, removedIds: [] }, afterwards), [
      member(1n),
      member(2n),
    ]);
  });

  it('stay learners, although an update of their URLs made them voters in some releases', () => {
    const log = { start: start([1n], [2n]), inSnapshot: [], applied: [], later: [] };
    assert.deepEqual(correctedMembers({ members: [member(1n), member(2n)], removedIds: [] }, log), [
      member(1n),
      member(2n, true),
    ]);
  });

  it('go if they were removed long ago', () => {
    const members = [member(1n), member(2n)];
    const log = { start: start([1n]), inSnapshot: [], applied: [], later: [] };
    assert.deepEqual(correctedMembers({ members, removedIds: [] }, log), [member(1n)]);
  });

  it('may be ahead of the entry that the database names, as before etcd 3.5', () => {
    const both = [member(1n), member(2n)];
    const added = { start: start([1n]), inSnapshot: [], applied: [], later: [addition] };
    assert.equal(correctedMembers({ members: both, removedIds: [] }, added), both);
    const one = [member(1n)];
    const removed = { start: start([1n, 2n]), inSnapshot: [], applied: [], later: [removal] };
    assert.equal(correctedMembers({ members: one, removedIds: [2n] }, removed), one);
  });

  it('come from the snapshot file after a restore by etcd 3.4', () => {
    const log = { start: start([1n]), inSnapshot: [member(1n)], applied: [], later: [] };
    assert.deepEqual(correctedMembers({ members: [], removedIds: [] }, log), [member(1n)]);
    // That restore also keeps the ids that were removed from the old cluster.
    assert.deepEqual(correctedMembers({ members: [], removedIds: [1n] }, log), [member(1n)]);
  });

  it('are refused if one is missing that was never removed', () => {
    const log = { start: start([1n, 2n]), inSnapshot: [], applied: [], later: [] };
    assert.throws(
      () => correctedMembers({ members: [member(1n)], removedIds: [] }, log),
      MembershipDamageError,
    );
  });
});
