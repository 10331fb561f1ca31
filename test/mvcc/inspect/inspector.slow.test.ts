import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Random, seededRandom } from '../../../src/base/random.js';
import { ALL_KEYS, type KeyInterval, type MvccStore } from '../../../src/mvcc/index.js';
import fc from '../../support/fast-check.js';
import { sized } from '../../support/size.js';
import { transact } from '../history.js';
import { MemoryStore } from '../memory-store.js';
import { Model, type ModelOperation } from '../model.js';
import { finish, openStore, put, remove } from '../support.js';
import { historyOf, isVisible, listOf, revisionsOf, usageOf } from './twin.js';

const HERE = { isGone: false };
const PARTS = ['a', 'ab', 'b', '', 'ÿ', '0'];
const ORDERS = ['bytes', 'writes', 'keys', 'oldVersions'] as const;

function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T;
}

/** `a`, `/ab/`, `b//0`: all shapes of paths. */
function randomKey(random: Random): string {
  const parts = Array.from({ length: 1 + random.below(4) }, () => pick(random, PARTS));
  return parts.join('/') || '/';
}

function randomOperations(random: Random): ModelOperation[] {
  return Array.from({ length: 1 + random.below(3) }, (): ModelOperation => {
    const key = randomKey(random);
    if (random.below(3) > 0) {
      return {
        kind: 'put',
        key,
        value: 'v'.repeat(random.below(200)),
        lease: BigInt(random.below(2)),
      };
    }
    return { kind: 'delete', start: key, end: random.below(3) === 0 ? `${key}0` : '' };
  });
}

/** What somebody may read: everything, or some ranges; one of them can end before it begins. */
function randomRights(random: Random): readonly KeyInterval[] {
  if (random.below(2) === 0) return ALL_KEYS;
  const ends = Array.from({ length: 2 * random.below(4) }, () => randomKey(random));
  const sorted = [...new Set(ends)].sort();
  const ranges = sorted.flatMap((start, index) => {
    const end = sorted[index + 1];
    return index % 2 === 0 && end !== undefined ? [{ start, end }] : [];
  });
  return random.below(4) === 0 ? [{ start: 'b', end: 'a' }, ...ranges] : ranges;
}

/** Counts while others write and compact: the answer is that of the moment of the question. */
async function compareUsage(store: MvccStore, model: Model, random: Random): Promise<void> {
  const question = {
    prefix: pick(random, ['', '/', 'a', 'a/', 'a//']),
    limit: 1 + random.below(6),
    order: pick(random, ORDERS),
    allowed: randomRights(random),
    writesSince: Math.max(model.compacted, model.revision - random.below(20)),
  };
  const expected = usageOf(model, question);
  const options = {
    ...question,
    delimiter: '/',
    descend: false,
    writesSince: () => question.writesSince,
  };
  const answer = store.inspector.usage(options, HERE);
  // The count begins with the call, and goes on in later turns.
  await Promise.resolve();
  change(store, model, random);
  assert.deepEqual(await answer, expected);
}

async function compareRevisions(store: MvccStore, model: Model, random: Random): Promise<void> {
  const prefix = pick(random, ['', '/', 'a', 'a/']);
  const bound = () => random.below(2) * random.below(model.revision + 2);
  const question = {
    prefix,
    limit: 1 + random.below(6),
    after: bound(),
    before: bound(),
  };
  const expected = revisionsOf(model, question);
  const range = { start: prefix, end: `${prefix}\u0100` };
  const answer = store.inspector.revisions({ ...question, ...range }, HERE);
  await Promise.resolve();
  change(store, model, random);
  assert.deepEqual(await answer, expected);
}

async function compareHistory(store: MvccStore, model: Model, random: Random): Promise<void> {
  const { key } = pick(random, model.changes);
  const expected = historyOf(model, key);
  const ask = (limit: number, before: number) =>
    store.inspector.history({ key, limit, before, maxBytes: 1000, keysOnly: false }, HERE);
  const versions = [];
  for (let before = 0; ;) {
    const page = await ask(1 + random.below(4), before);
    versions.push(...page.versions);
    before = versions.at(-1)?.revision ?? 0;
    if (page.more) continue;
    assert.deepEqual({ ...page, versions }, expected);
    return;
  }
}

/** Reads all pages of an answer; `ask` gives one, and where the next begins. */
async function allPages(ask: (from: string) => Promise<{ lines: string[]; next: string }>) {
  const lines: string[] = [];
  for (let from = ''; ;) {
    const page = await ask(from);
    lines.push(...page.lines);
    from = page.next;
    if (from === '') return lines;
  }
}

async function compareLists(store: MvccStore, model: Model, random: Random): Promise<void> {
  const where = { prefix: pick(random, ['', '/', 'a', 'a/']), allowed: randomRights(random) };
  const limit = 1 + random.below(4);
  const list = await allPages(async (from) => {
    const options = { ...where, limit, from, delimiter: '/', descend: false };
    const { entries, next } = await store.inspector.browse(options, HERE);
    const lines = entries.map((entry) =>
      'child' in entry ? `${entry.child} (${entry.keys})` : entry.key.key,
    );
    return { lines, next };
  });
  assert.deepEqual(list, listOf(model, where));

  const text = pick(random, ['b', '/', 'B/', '']);
  const found = await allPages(async (from) => {
    const options = { ...where, limit, from, text, ignoreCase: true, maxExamined: 10 };
    const { keys, next } = await store.inspector.search(options, HERE);
    return { lines: keys.map(({ key }) => key), next };
  });
  const fits = (key: string): boolean =>
    isVisible(key, where) && key.slice(where.prefix.length).includes(text.toLowerCase());
  assert.deepEqual(found, [...model.stateAt(model.revision).keys()].filter(fits));
}

function change(store: MvccStore, model: Model, random: Random): void {
  for (let count = random.below(12); count > 0; count--) {
    transact(store, model, randomOperations(random));
  }
  if (random.below(3) > 0 || model.revision === model.compacted) return;
  const oldest = Math.max(model.compacted + 1, 1);
  const revision = oldest + random.below(model.revision - oldest + 1);
  model.compact(revision);
  // What it has still to remove does not count any more.
  void store.compact(revision);
}

it('random histories are told as their slow twin tells them, while others write and compact', async () => {
  await fc.assert(
    fc.property(fc.integer(), async (seed) => {
      const random = seededRandom(seed);
      const store = await openStore(new MemoryStore(), { sliceWork: 1 + random.below(4) });
      const model = new Model();
      for (let round = 0; round < 12; round++) {
        change(store, model, random);
        if (model.changes.length === 0) continue;
        await compareUsage(store, model, random);
        await compareHistory(store, model, random);
        await compareRevisions(store, model, random);
        await compareLists(store, model, random);
      }
      await store.close();
    }),
    { numRuns: sized({ quick: 8, full: 40 }) },
  );
});

/** A store with so many keys `k/0` … of 100 bytes, whose long reads take many turns. */
async function filledStore(keys: number): Promise<MvccStore> {
  const store = await openStore(new MemoryStore(), { sliceWork: 10 });
  const transaction = store.begin();
  for (let key = 0; key < keys; key++) transaction.put(`k/${key}`, Buffer.alloc(100), 0n);
  finish(store, transaction);
  return store;
}

const EMPTY = Buffer.alloc(0);
const EVERYTHING = {
  prefix: '',
  delimiter: '/',
  limit: 10,
  descend: false,
  allowed: ALL_KEYS,
  order: 'bytes' as const,
  writesSince: () => 0,
};

describe('the inspector', () => {
  it('begins at the longest prefix that all keys share, if it is asked to', async () => {
    const store = await openStore(new MemoryStore());
    for (const key of ['/registry/pods/a/1', '/registry/pods/b/1']) put(store, key, 'v');
    const usage = await store.inspector.usage({ ...EVERYTHING, descend: true }, HERE);
    assert.equal(usage.prefix, '/registry/pods/');
    assert.deepEqual(
      usage.children.map(({ name }) => name),
      ['/registry/pods/a/', '/registry/pods/b/'],
    );
    // A key that was deleted takes space, too.
    put(store, '/other', 'v');
    remove(store, '/other');
    const browsed = await store.inspector.browse({ ...EVERYTHING, descend: true, from: '' }, HERE);
    assert.equal(browsed.prefix, '/');
    await store.close();
  });

  it('counts more prefixes than it keeps at a time', async () => {
    const store = await openStore(new MemoryStore());
    const transaction = store.begin();
    const PREFIXES = 10_001;
    transaction.put('key', Buffer.alloc(5), 0n);
    for (let child = 0; child < PREFIXES; child++) transaction.put(`${child}/a`, EMPTY, 0n);
    finish(store, transaction);
    put(store, '7/b', 'v');
    const { children, restCount, total } = await store.inspector.usage(EVERYTHING, HERE);
    assert.deepEqual([total.keys, children.length + restCount], [PREFIXES + 2, PREFIXES + 1]);
    assert.deepEqual([children[0]?.name, children[0]?.keys], ['7/', 2]);
    await store.close();
  });

  it('answers with few names if they are long', async () => {
    const store = await openStore(new MemoryStore());
    const longName = 'x'.repeat(600_000);
    for (const key of ['a', 'b', 'c', 'd']) put(store, `${key}${longName}`, 'v');
    const usage = await store.inspector.usage(EVERYTHING, HERE);
    assert.deepEqual([usage.children.length, usage.restCount, usage.total.keys], [2, 2, 4]);
    const page = await store.inspector.browse({ ...EVERYTHING, from: '' }, HERE);
    assert.deepEqual([page.entries.length, page.next[0]], [2, 'c']);
    const options = { ...EVERYTHING, text: 'X', ignoreCase: true, maxExamined: 100, from: '' };
    const found = await store.inspector.search(options, HERE);
    assert.deepEqual([found.keys.length, found.next[0]], [2, 'c']);
    await store.close();
  });

  it('stops when its asker has given up, and lets a compaction go on', async () => {
    const store = await filledStore(10_000);
    const asker = { isGone: false };
    const count = store.inspector.usage(EVERYTHING, asker);
    await Promise.resolve();
    put(store, 'k/0', 'new');
    const compacted = store.compact(store.revision);
    asker.isGone = true;
    await assert.rejects(count, { name: 'AbandonedError' });
    assert.equal(await compacted, 'finished');
    await store.close();
  });

  it('counts for one at a time, and refuses when too many wait', async () => {
    const store = await filledStore(1000);
    const counts = Array.from({ length: 40 }, () => store.inspector.usage(EVERYTHING, HERE));
    const outcomes = await Promise.allSettled(counts);
    const refused = outcomes.filter(({ status }) => status === 'rejected');
    assert.equal(refused.length, 40 - 1 - 32);
    await store.close();
  });

  it('ends with the content that it reads', async () => {
    const store = await filledStore(10_000);
    const count = store.inspector.usage(EVERYTHING, HERE);
    await Promise.resolve();
    const reloaded = store.reload();
    await assert.rejects(count, { name: 'StoreClosedError' });
    await reloaded;
    assert.equal((await store.inspector.usage(EVERYTHING, HERE)).total.keys, 10_000);
    await store.close();
  });

  it('answers one long question in a turn, however many came in one packet', async () => {
    const store = await openStore(new MemoryStore());
    for (let version = 0; version < 1000; version++) put(store, 'k', 'v');
    const options = { key: 'k', limit: 1000, before: 0, maxBytes: 1e6, keysOnly: false };
    let answered = 0;
    for (let question = 0; question < 20; question++) {
      void store.inspector.history(options, HERE).then(() => answered++);
    }
    const answers: number[] = [];
    while (answered < 20) {
      const before = answered;
      await new Promise((resolve) => setImmediate(resolve));
      answers.push(answered - before);
    }
    assert.equal(Math.max(...answers), 1);
    await store.close();
  });

  it('reads a key with very many versions in turns', async () => {
    const store = await openStore(new MemoryStore(), { cacheSizeBytes: 1 << 20 });
    for (let version = 0; version < 100_000; version++) put(store, 'k', 'v');
    const options = { key: 'k', limit: 2, before: 0, maxBytes: 100, keysOnly: true };
    const { versions, more, isComplete } = await store.inspector.history(options, HERE);
    assert.deepEqual([versions.map(({ version }) => version), more], [[100_000, 99_999], true]);
    assert.ok(isComplete);
    const { total } = await store.inspector.usage(EVERYTHING, HERE);
    assert.deepEqual([total.keys, total.oldVersions], [1, 99_999]);
    await store.close();
  });
});
