import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recoveryOf } from '../../src/cli/etcdctl/commands/status-recovery.js';
import type { EndpointReport } from '../../src/cli/etcdctl/output/result.js';
import { listOf } from '../../src/findings/index.js';
import type { Position } from '../../src/proto/generated/kvorumpb.js';
import { timeline } from './reports.js';

/** Five voters and the learner `a`. */
const listed = (ignored = '') =>
  [...'abcdef'].map((id) => ({
    id,
    name: id,
    clientUrls: [],
    isLearner: id === 'a',
    hasOtherHistory: id === ignored,
  }));

function survivor(id: string, term = 2, index = 9, more: Partial<Position> = {}): EndpointReport {
  const logEnd = { term, index, occasion: `${id}@${term}.${index}` };
  return {
    endpoint: id,
    verdict: 'no quorum',
    findings: listOf({ no_quorum: '' }),
    restricted: true,
    position: {
      clusterId: '1',
      memberId: id,
      leaderId: '',
      members: listed(),
      logEnd,
      timeline: undefined,
      peerUrls: [],
      others: [],
      lacksEntriesOf: '',
      ...more,
    },
  };
}

const serving = (id: string, more: Partial<Position> = {}): EndpointReport => ({
  ...survivor(id, 0, 0, { leaderId: id, logEnd: undefined, ...more }),
  findings: [],
});

/** The survivor that the first report names. */
const chosen = (first: EndpointReport, ...others: EndpointReport[]) =>
  recoveryOf(first, [first, ...others])?.survivor;

test('the term decides, then the index, then the vote, then the name', () => {
  assert.equal(chosen(survivor('b', 2, 99), survivor('c', 3, 5)), 'c');
  assert.equal(chosen(survivor('b', 2, 9), survivor('a', 2, 10)), 'a');
  assert.equal(chosen(survivor('a'), survivor('b')), 'b');
  assert.equal(chosen(survivor('c'), survivor('b')), 'b');
  assert.equal(chosen(survivor('b'), survivor('c')), 'b');
});

test('a member with two client URLs counts once', () => {
  assert.equal(chosen(survivor('b'), survivor('b'), survivor('c')), 'b');
});

test('nobody is named while a member of the cluster has a leader', () => {
  assert.equal(chosen(survivor('b'), serving('c')), undefined);
  assert.equal(chosen(survivor('b'), serving('c', { leaderId: 'd' })), undefined);
  assert.equal(chosen(survivor('b'), { ...serving('c'), position: undefined }), undefined);
});

test('a learner that remembers a leader which has stepped down is no obstacle', () => {
  assert.equal(chosen(survivor('b'), survivor('a', 2, 9, { leaderId: 'b' })), 'b');
});

test('nobody is named while a majority answers', () => {
  assert.equal(chosen(survivor('b'), survivor('c'), survivor('d')), undefined);
});

test('members of another cluster or timeline do not count', () => {
  const own = survivor('b', 2, 9, { members: listed('c') });
  assert.equal(chosen(own, serving('d', { clusterId: '2' })), 'b');
  assert.equal(chosen(own, serving('c')), 'b');
  assert.equal(chosen(own, survivor('c', 7, 99)), 'b');
});

test('a survivor that was forced already keeps the others from being named', () => {
  const forced = serving('c', { members: listed().filter(({ id }) => id === 'c') });
  assert.equal(chosen(survivor('b', 2, 9, { members: listed('c') }), forced), undefined);
});

const OLD = timeline('old');

test('a member with another timeline id does not count, even before it is ignored', () => {
  const own = survivor('b', 2, 9, { timeline: OLD });
  assert.equal(chosen(own, serving('c', { timeline: timeline('new') })), 'b');
  assert.equal(chosen(own, survivor('c', 7, 99, { timeline: timeline('new') })), 'b');
  const restored = { timeline: timeline('new', 'restore', 'old'), members: listed().slice(2, 3) };
  assert.equal(chosen(own, serving('c', restored)), 'b');
});

test('a member with the same timeline id counts, even if it was ignored a moment ago', () => {
  const own = survivor('b', 2, 9, { timeline: OLD, members: listed('c') });
  assert.equal(chosen(own, survivor('c', 2, 10, { timeline: OLD })), 'c');
});

test('a forced survivor keeps the others from being named, although it has a new id', () => {
  const own = survivor('b', 2, 9, { timeline: OLD, members: listed('c') });
  const members = listed().filter(({ id }) => id === 'c');
  for (const later of [timeline('new', 'force', 'old'), timeline('newer', 'move', 'new')])
    assert.equal(chosen(own, serving('c', { members, timeline: later })), undefined);
});

test("a member that still shows the parent's id counts", () => {
  const lagging = survivor('b', 2, 9, { timeline: OLD });
  const moved = survivor('c', 2, 10, { timeline: timeline('new', 'move', 'old') });
  assert.equal(chosen(lagging, moved), 'c');
  assert.deepEqual(recoveryOf(moved, [moved, lagging])?.notAsked, ['a', 'd', 'e', 'f']);
});

/** A voter that reaches a majority, and does not campaign. */
const lacking = (id: string, lacksEntriesOf = 'a', term = 2): EndpointReport => ({
  ...survivor(id, term, 9, { lacksEntriesOf }),
  findings: listOf({ no_leader: '' }),
});

test('a learner is named if the voters lack its entries, although a majority answers', () => {
  const voters = [lacking('c'), lacking('d', 'a', 3)];
  assert.equal(chosen(lacking('b'), ...voters, survivor('a', 2, 10)), 'a');
});

test('no learner is named while a voter may be elected, or leads', () => {
  const learner = survivor('a', 2, 10);
  assert.equal(chosen(lacking('b'), learner, survivor('c', 2, 10)), undefined);
  assert.equal(chosen(lacking('b', 'c'), learner, survivor('c', 2, 10)), undefined);
  assert.equal(chosen(lacking('b'), learner, serving('c')), undefined);
});

test('a voter that lacks entries is not named in the place of a silent learner', () => {
  assert.equal(chosen(lacking('b')), undefined);
});
