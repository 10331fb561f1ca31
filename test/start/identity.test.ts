/** Whether another member with this cluster's id is on this member's timeline. */
import assert from 'node:assert/strict';
import test from 'node:test';
import {
  forkOf,
  formatLabel,
  labelOf,
  parseLabel,
  parseTimeline,
  type Timeline,
} from '../../src/base/timeline.js';
import { objectFields } from '../../src/peer/json.js';
import {
  decodeStanding,
  encodeStanding,
  type RunningReport,
  type Standing,
} from '../../src/peer/standing.js';
import { ClusterMemberAttrSetRequest } from '../../src/proto/generated/membershippb.js';
import { timelineOfRequest, withTimeline } from '../../src/server/state/timeline-entry.js';
import { compare, type Position } from '../../src/start/identity.js';

const JUMPED = 5_000_000;
const withId = (fork: Timeline, digit: string, index: number, term: number): Timeline => ({
  ...fork,
  index,
  term,
  id: digit.repeat(32),
});
const FIRST = withId(forkOf(undefined, 'bootstrap', 0), '1', 4, 2);
const SECOND = withId(forkOf(undefined, 'bootstrap', 0), '2', 4, 2);
const UPGRADED = withId(forkOf(undefined, 'upgrade', 0), '3', 400, 2);
const MOVED = withId(forkOf(FIRST, 'move', 600), '4', 602, JUMPED);
const COPY = withId(forkOf(FIRST, 'move', 600), '5', 602, JUMPED);
const FORCED = withId(forkOf(FIRST, 'force', 450), '6', 453, JUMPED);
const RESTORING = forkOf(FIRST, 'restore', 0);
const RESTORED = withId(RESTORING, '7', 5, JUMPED);

const at = (index: number, term = 2, checksum?: number) => [
  { index, term, ...(checksum && { checksum }) },
];

/** Its WAL is truncated, so its last entry is its only landmark. */
const OWN: Position = {
  timeline: FIRST,
  loggedTimelines: [],
  restoredRevision: 0,
  hasHadLeader: true,
  landmarks: at(500),
  term: 2,
  commit: 500,
  lastIndex: 500,
  committedIndex: 500,
  servedIndex: 500,
  hasOtherServed: true,
};
const JUST_RESTORED: Partial<Position> = {
  timeline: RESTORING,
  restoredRevision: 77,
  hasHadLeader: false,
  landmarks: at(4, 1),
  commit: 4,
  lastIndex: 4,
  committedIndex: 4,
  servedIndex: Number.POSITIVE_INFINITY,
};
const HISTORY: RunningReport = {
  restoredRevision: 0,
  peerUrls: [],
  leader: 'now',
  hasRemovedAsker: false,
  askerUnusedIndex: 0,
  isHeldBack: false,
};
const EARLIER_VERSION: Standing = {
  clusterId: 1n,
  stage: 'running',
  origin: '',
  landmarks: at(900),
  history: HISTORY,
};

const says = (fields: Partial<RunningReport>) => ({ history: { ...HISTORY, ...fields } });
const LEADS = says({ leads: { term: 8, index: 900 } });
const NEVER_SAW_US = { askerUnusedIndex: 300 };

// biome-ignore format: a table
const TABLE: readonly [string, Partial<Position>, Partial<Standing>, ReturnType<typeof compare>][] = [
  ['the same id', {}, { timeline: FIRST }, 'same'],
  ['another id, and a log that could be ours', {}, { timeline: SECOND }, 'other'],
  ['the same id, and another request at our last index', { landmarks: at(500, 2, 1) }, { timeline: FIRST, landmarks: at(500, 2, 2) }, 'other'],
  ['the same id, and a leader that lacks our entries', {}, { timeline: FIRST, ...says({ leads: { term: 3, index: 400 } }) }, 'other'],
  ['our id, not yet committed there', {}, { timeline: null, loggedTimelines: [FIRST.id], landmarks: at(4) }, 'same'],
  ['its id, not yet committed here', { timeline: undefined, loggedTimelines: [FIRST.id] }, { timeline: FIRST }, 'same'],
  ['no id, and a shorter log', { timeline: UPGRADED }, { timeline: null, landmarks: at(300) }, 'behind'],
  ['no id, and a longer log', { timeline: UPGRADED }, { timeline: null }, 'other'],
  ['no id, and a longer log with our last request', { timeline: UPGRADED, landmarks: at(500, 2, 1) }, { timeline: null, landmarks: [...at(500, 2, 1), ...at(900)] }, 'same'],
  ['an id that we have slept through', { timeline: undefined }, { timeline: UPGRADED }, 'same'],
  ['a move that we have slept through', {}, { timeline: MOVED, landmarks: at(900, JUMPED) }, 'same'],
  ['a move that it has slept through', { timeline: MOVED, landmarks: at(900, JUMPED), committedIndex: 900 }, { timeline: FIRST, landmarks: at(500) }, 'behind'],
  ['our original, which has gone on', { timeline: MOVED, landmarks: at(900, JUMPED), committedIndex: 900 }, { timeline: FIRST, landmarks: at(700) }, 'other'],
  ['another copy', { timeline: MOVED, landmarks: at(900, JUMPED) }, { timeline: COPY, landmarks: at(900, JUMPED) }, 'other'],
  ['a forced start, after which we have gone on', { landmarks: at(450) }, { timeline: FORCED, landmarks: at(900, JUMPED), ...says({ hasRemovedAsker: true }) }, 'other'],
  ['a forced start that we have joined, and not reached yet', { landmarks: at(100), lastIndex: 100 }, { timeline: FORCED, landmarks: at(900, JUMPED) }, 'same'],
  ['our restore', {}, { timeline: RESTORED, landmarks: at(900, JUMPED) }, 'other'],
  ['the cluster that we are restored from', JUST_RESTORED, { timeline: FIRST }, 'other'],
  ['a forced start of that cluster, between our first leader and our id', { ...JUST_RESTORED, hasHadLeader: true }, { timeline: FORCED, landmarks: at(900, JUMPED), ...says({ hasRemovedAsker: true }) }, 'other'],
  ['a move of that cluster, at the same moment', { ...JUST_RESTORED, hasHadLeader: true }, { timeline: MOVED, landmarks: at(900, JUMPED) }, 'other'],
  ['our restore, which has begun without us', JUST_RESTORED, { timeline: RESTORED, landmarks: at(900, JUMPED), ...says({ restoredRevision: 77, ...NEVER_SAW_US }) }, 'same'],
  ['the same, under a version that stores no restore', JUST_RESTORED, { timeline: UPGRADED, ...says(NEVER_SAW_US) }, 'same'],
  ['an earlier restore of the same snapshot', JUST_RESTORED, { timeline: RESTORED, landmarks: at(900, JUMPED), ...says({ restoredRevision: 77 }) }, 'same'],
  ['the cluster that we are restored from, which had no id then', JUST_RESTORED, { timeline: UPGRADED }, 'other'],
  ['a restore of another snapshot', JUST_RESTORED, says({ restoredRevision: 78, ...NEVER_SAW_US }), 'other'],
  ['an empty cluster beside our restore', JUST_RESTORED, { timeline: SECOND, ...says(NEVER_SAW_US) }, 'other'],
  ['no id', {}, {}, 'same'],
  ['no id that has never served here, and has more', { hasOtherServed: false }, {}, 'other'],
  ['… but leads', { hasOtherServed: false }, LEADS, 'same'],
];

for (const [name, own, other, wanted] of TABLE) {
  test(`a member with ${name}: ${wanted}`, () => {
    const sent = encodeStanding({ ...EARLIER_VERSION, ...other });
    assert.equal(
      compare({ ...OWN, ...own }, decodeStanding(objectFields(JSON.parse(sent)))),
      wanted,
    );
  });
}

test('a record travels in a request that others read as a plain publication', () => {
  const request = { memberId: 7n, memberAttributes: { name: 'a', clientUrls: ['http://a:2379'] } };
  const plain = ClusterMemberAttrSetRequest.encode(request);
  const timeline = { ...MOVED, token: 'any "text"\n' };
  assert.deepEqual(ClusterMemberAttrSetRequest.decode(withTimeline(plain, timeline)), request);
  assert.deepEqual(timelineOfRequest(withTimeline(plain, timeline)), timeline);
  assert.equal(timelineOfRequest(plain), undefined);
});

test('a record that is not whole is no record, and a later kind counts as an upgrade', () => {
  for (const fields of [{ id: 'short' }, { ancestors: [''] }, { unixMs: '1' }, { token: null }])
    assert.equal(parseTimeline({ ...MOVED, ...fields }), undefined);
  assert.equal(parseTimeline({ ...MOVED, kind: 'merge' })?.kind, 'upgrade');
});

test('a header has the id and a hash of any token', () => {
  const label = labelOf({ ...FIRST, token: 'größe\r\nX: y' });
  assert.match(formatLabel(label), /^id=1{32}; token=[0-9a-f]{16}$/);
  assert.deepEqual(parseLabel(formatLabel(label)), label);
  assert.deepEqual(parseLabel(formatLabel(labelOf(undefined))), { id: '', token: '' });
  const running = { ...label, run: 'a'.repeat(16) };
  assert.deepEqual(parseLabel(formatLabel(running)), running);
  assert.equal(parseLabel(''), undefined);
});

test('a timeline keeps its sixteen nearest ancestors', () => {
  let timeline = FIRST;
  for (let forks = 0; forks < 20; forks++)
    timeline = { ...forkOf(timeline, 'move', forks), id: forks.toString(16).padStart(32, '0') };
  assert.deepEqual([timeline.ancestors.length, timeline.continued], [16, 16]);
  assert.equal(Number.parseInt(timeline.ancestors[0] ?? '', 16), 18);
});
