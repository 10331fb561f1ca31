import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isLong } from '../support/size.js';
import { Property } from './support/server-model/properties.js';
import { search } from './support/server-model/search.js';
import type { Bounds, Bug } from './support/server-model/state.js';

/** The model of repeated proposals, and of applying ahead of the disk. docs/internals-raft.md explains it. */

const TWO_TERMS = ['kvorum', 'kvorum'] as const;
const THREE_TERMS = ['kvorum', 'kvorum', 'kvorum'] as const;
const ETCD_BETWEEN = ['kvorum', 'etcd', 'kvorum'] as const;
const DISK = { slowDisk: true, crashes: true };

const BOUNDS = {
  'a lost leader': { leaders: TWO_TERMS, entries: 2, requests: 4, snapshots: true },
  'two lost leaders': { leaders: THREE_TERMS, entries: 1, requests: 4, snapshots: true },
  'an etcd in between': { leaders: ETCD_BETWEEN, entries: 1, requests: 4 },
  'a slow disk': { leaders: TWO_TERMS, entries: 2, snapshots: true, ...DISK },
  'entries that are replaced twice': { leaders: THREE_TERMS, entries: 1, ...DISK },
  'everything together': { leaders: TWO_TERMS, entries: 1, requests: 2, snapshots: true, ...DISK },
} satisfies Record<string, Bounds>;

const LONG_BOUNDS: Record<string, Bounds> = {
  'three lost leaders': {
    leaders: [...ETCD_BETWEEN, 'kvorum'],
    entries: 1,
    requests: 5,
    snapshots: true,
  },
  'a slow disk and longer logs': { leaders: TWO_TERMS, entries: 3, snapshots: true, ...DISK },
  'longer logs that are replaced twice': { leaders: THREE_TERMS, entries: 2, ...DISK },
};

/** Each bug, the bounds within which it shows, and the property that it breaks first. */
const BUGS: readonly [Bug, keyof typeof BOUNDS, Property][] = [
  ['repeat as soon as a later term is known', 'a lost leader', Property.atMostOnce],
  ['repeat as soon as the log has a later term', 'a lost leader', Property.atMostOnce],
  ["repeat at an entry of the stamp's term", 'a lost leader', Property.atMostOnce],
  ['repeat what went to a leader without the mark', 'an etcd in between', Property.atMostOnce],
  ['repeat after a snapshot', 'a lost leader', Property.atMostOnce],
  ['keep the mark across terms', 'an etcd in between', Property.atMostOnce],
  ['keep the first stamp of a repeated request', 'a lost leader', Property.atMostOnce],
  ['accept a stamp of an earlier term', 'a lost leader', Property.atMostOnce],
  ['carry a held proposal into a later term', 'a lost leader', Property.atMostOnce],
  ['repeat only at an entry of the next term', 'two lost leaders', Property.repetition],
  ['apply only what is durable', 'a slow disk', Property.hungDisk],
  ["apply up to the leader's commit index", 'a slow disk', Property.committed],
  ['write the store up to the applied index', 'a slow disk', Property.store],
  ['keep the durable index when entries are replaced', 'a slow disk', Property.store],
  ['count a write whose entries were replaced', 'a slow disk', Property.store],
  ['serve right after a start', 'a slow disk', Property.monotony],
  ['serve after a snapshot', 'a slow disk', Property.monotony],
  ['serve once the WAL is applied', 'a slow disk', Property.monotony],
  ['serve once an entry beyond the WAL is applied', 'a slow disk', Property.monotony],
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
