import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isLong } from '../support/size.js';
import { Property } from './support/model/properties.js';
import { search } from './support/model/search.js';
import type { Bounds, Bug } from './support/model/state.js';

/** The model of the departures from etcd's Raft. docs/internals-raft.md explains them. */

const THREE = { voters: 'ABC', entries: 1 };

const BOUNDS = {
  'everything together': {
    voters: 'ABC',
    change: 'BC',
    entries: 2,
    candidates: ['B'],
    crashes: 'B',
    instantDisks: 'C',
    etcd: 'C',
  },
  crashes: { ...THREE, entries: 2, crashes: 'ABC' },
  'an election': { ...THREE, candidates: ['B'] },
  'torn writes': {
    ...THREE,
    candidates: ['B'],
    crashes: 'AC',
    tornWrites: true,
    instantDisks: 'B',
    etcd: 'A',
  },
  'a disk that hangs': {
    ...THREE,
    candidates: ['B'],
    instantDisks: 'AB',
    hungDisk: 'C',
    receipts: 'C',
  },
  receipts: { ...THREE, crashes: 'ABC', hungDisk: 'C', receipts: 'BC' },
  'a change ahead of the disk': {
    ...THREE,
    change: 'AB',
    entries: 2,
    crashes: 'A',
    instantDisks: 'C',
  },
  'an etcd': { ...THREE, crashes: 'ABC', etcd: 'B' },
  'a learner that is promoted': { voters: 'AB', change: 'ABC', entries: 2 },
  'a fourth voter': { ...THREE, change: 'ABCD', entries: 2 },
  'five voters': { ...THREE, voters: 'ABCDE', crashes: 'ABC' },
  'a follower that is removed': { ...THREE, change: 'AB', entries: 2 },
  'a leader that is removed': { ...THREE, change: 'BC', entries: 2 },
  'one voter that remains': {
    voters: 'AB',
    change: 'B',
    entries: 2,
    candidates: ['B'],
    instantDisks: 'ABC',
  },
} satisfies Record<string, Bounds>;

const LONG_BOUNDS: Record<string, Bounds> = {
  'everything, and a leader that crashes': {
    voters: 'ABC',
    change: 'AB',
    entries: 2,
    candidates: ['B'],
    crashes: 'A',
    instantDisks: 'BC',
  },
  'an election and crashes': { ...THREE, candidates: ['B'], crashes: 'ABC' },
  'three terms': { ...THREE, candidates: ['B', 'A'], instantDisks: 'ABC' },
  'rival candidates': { ...THREE, entries: 0, candidates: ['BC', 'A'], instantDisks: 'ABC' },
};

/** Each bug, the bounds within which it shows, and the property that it breaks first. */
const BUGS: readonly [Bug, keyof typeof BOUNDS, Property][] = [
  ['stay silent after a heartbeat', 'crashes', Property.acknowledgements],
  ['stay silent at any append that commits', 'crashes', Property.acknowledgements],
  ['trust a stamp of another term', 'an election', Property.reads],
  ['trust a stamp without a quorum', 'one voter that remains', Property.reads],
  ['read before the first commit of the term', 'an election', Property.reads],
  ['read at the commit index', 'an etcd', Property.reads],
  ["ignore the asker's announcement", 'an etcd', Property.reads],
  ['answer again after one heartbeat response', 'an etcd', Property.reads],
  ['ask with the index synced in this run', 'an etcd', Property.reads],
  ['answer a question from the commit index', 'crashes', Property.questions],
  ['announce without a quorum', 'a learner that is promoted', Property.durability],
  ['announce without a quorum', 'five voters', Property.durability],
  ['announce after its own removal', 'one voter that remains', Property.forcedStart],
  ['announce during a change', 'a leader that is removed', Property.forcedStart],
  ['announce during a change', 'a follower that is removed', Property.questions],
  ['announce before the sync', 'crashes', Property.durability],
  ['announce to an etcd', 'an etcd', Property.noWaiting],
  ['commit before the sync', 'crashes', Property.durability],
  ['commit an entry of an earlier term', 'an election', Property.durability],
  ['commit what an earlier run has written', 'torn writes', Property.durability],
  ['keep an announcement across terms', 'an election', Property.durability],
  ['force a start at the commit index', 'crashes', Property.forcedStart],
  [
    'force a start at the commit index if removed',
    'a leader that is removed',
    Property.forcedStart,
  ],
  ['leave an announced commit out of heartbeats', 'crashes', Property.commits],
  ['leave out the commit for all that was announced', 'a disk that hangs', Property.hungCommits],
  ['reject only after the sync', 'a disk that hangs', Property.hungCatchesUp],
  ['count a receipt as an acknowledgement', 'receipts', Property.durability],
  ["put a receipt into the heartbeat's commit index", 'receipts', Property.agreement],
  ['send nothing after a complete receipt', 'receipts', Property.hungCatchesUp],
];

describe('the properties hold in every state', () => {
  for (const [name, bounds] of Object.entries<Bounds>({ ...BOUNDS, ...(isLong && LONG_BOUNDS) })) {
    it(`with ${name}`, (t) => {
      const { states, violation } = search(bounds);
      assert.deepEqual(violation, undefined);
      t.diagnostic(`${states} states`);
    });
  }
});

describe('the search finds the bug', () => {
  for (const [bug, name, property] of BUGS) {
    it(`"${bug}" with ${name}`, (t) => {
      const { violation } = search({ ...BOUNDS[name], bug });
      t.diagnostic(violation?.story ?? 'not found');
      assert.equal(violation?.property, property);
    });
  }
});
