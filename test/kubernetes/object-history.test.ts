import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ObjectHistory, undoFlags } from '../../src/kubernetes/object-history.js';

const pod = (metadata: object) =>
  JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { uid: 'a', ...metadata } });
const GOOD = pod({});
const MARKED = pod({ deletionTimestamp: '2026-12-17T09:30:40Z', deletionGracePeriodSeconds: 30 });
const DELETED = '';
const BY_TIME = '--at=2026-12-17T09:30:09.000Z';

/** Writes the values at the revisions 10, 20, …, and asks how to undo the last. */
async function undoLast(values: readonly string[]) {
  let [version, read] = [0, 0];
  const all = values.map((value, at) => {
    version = value === DELETED ? 0 : version + 1;
    return { revision: 10 * (at + 1), deleted: version === 0, version, value: Buffer.from(value) };
  });
  const history = new ObjectHistory(async (before, limit) => {
    const older = all.filter(({ revision }) => revision < before).reverse();
    read += Math.min(limit, older.length);
    return { versions: older.slice(0, limit), more: older.length > limit };
  }, 10 * all.length);
  const found = await history.deletionAt(10 * all.length - 1);
  return { flags: found && undoFlags(found.moment, found.end), note: found?.note, read };
}

test('what has no mark needs no earlier revision', async () => {
  for (const value of [GOOD, '{"metadata":{"deletionTimestamp":"x"}}', 'k8s:enc:aescbc:v1:a:b'])
    assert.equal((await undoLast([value, DELETED])).flags, undefined);
});

test('the mark is found behind many pages of versions', async () => {
  const { flags } = await undoLast([GOOD, ...Array(2500).fill(MARKED), DELETED]);
  assert.equal(flags, '--rev=19 --until=25020');
});

test('of two deletions, the later one counts', async () => {
  assert.equal(
    (await undoLast([GOOD, MARKED, GOOD, MARKED, DELETED])).flags,
    '--rev=39 --until=50',
  );
});

test('an object that was restored with its mark goes back before its first deletion', async () => {
  assert.equal(
    (await undoLast([GOOD, MARKED, DELETED, MARKED, DELETED])).flags,
    '--rev=19 --until=50',
  );
});

test('an earlier object of the same name is not a good version', async () => {
  const { flags } = await undoLast([pod({ uid: 'b' }), DELETED, MARKED, DELETED]);
  assert.equal(flags, `${BY_TIME} --unchanged-since=40`);
});

test('the search has a limit, after which a time is given', async () => {
  const { flags, note, read } = await undoLast([GOOD, ...Array(20_000).fill(MARKED), DELETED]);
  assert.equal(flags, `${BY_TIME} --unchanged-since=200020`);
  assert.match(`${note}`, /too many versions/);
  assert.ok(read <= 11_000, `${read}`);
});

test('a mark that is not a time does not throw', async () => {
  assert.match(`${(await undoLast([pod({ deletionTimestamp: 'x' }), DELETED])).flags}`, /^--at=/);
});
