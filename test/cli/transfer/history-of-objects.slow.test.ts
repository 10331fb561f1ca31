/** The lines that `history --prefix` prints for objects that Kubernetes marks before it removes them. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { untilSaved } from '../../backup/saved.js';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { waitUntil } from '../../support/wait.js';
import { type Store, startStore } from './support.js';

const cleanup = new CleanupList();
const backup = temporaryDirectory(cleanup);
let store: Store;
before(async () => {
  store = await startStore(cleanup, { flags: [`--backup-url=file://${backup}`] });
});
after(() => cleanup.run());

const MARK = { deletionTimestamp: '2026-12-17T09:30:00Z' };
const object = (metadata: object = {}, kind = 'PersistentVolumeClaim') =>
  JSON.stringify({ apiVersion: 'v1', kind, metadata: { uid: 'old', ...metadata } });

/** Each row, newest first, with its lines as arguments of `kvorum`. */
async function rowsOf(prefix: string) {
  const text = await store.kvorum(`history --limit=0 --prefix=${prefix}`);
  return text.split(/^(?=revision)/m).map((row) => ({
    row,
    lines: [...row.matchAll(/^ .* (undo .*)/gm)].map(([, line]) => `${line}`),
  }));
}

async function undoNewest(prefix: string): Promise<void> {
  const [row] = await rowsOf(prefix);
  for (const line of row?.lines ?? []) await store.kvorum(`${line} --yes`);
}

test('each row of a deletion goes back before the mark, and keeps the writes of others', async () => {
  const key = '/slow/claims/shop/a';
  const good = object({ finalizers: ['a', 'b', 'c'] });
  const lastGood = await store.put({ [key]: good });
  for (const finalizers of [['a', 'b', 'c'], ['b', 'c'], ['c']]) {
    await store.put({ [key]: object({ ...MARK, finalizers }) });
    await store.put({ [`${key}2`]: `${finalizers}` });
  }
  await store.client.delete(key);
  const line = `undo ${key} --rev=${lastGood} --until=${await store.revision()}`;
  const rows = (await rowsOf('/slow/')).filter(({ row }) => row.includes('last good revision'));
  assert.deepEqual(
    rows.flatMap(({ lines }) => lines),
    [line, line, line, line],
  );
  assert.ok((await store.kvorum('history --prefix=/slow/ --limit=1 -w table')).includes(line));
  await undoNewest('/slow/');
  assert.deepEqual(await store.content('/slow/'), { [key]: good, [`${key}2`]: 'c' });
});

test('the line leaves an object alone that was recreated since', async () => {
  const key = '/again/claims/shop/a';
  for (const value of [object(), object(MARK)]) await store.put({ [key]: value });
  await store.client.delete(key);
  await store.put({ [key]: object({ uid: 'new' }) });
  const [creation, deletion] = await rowsOf('/again/');
  assert.match(`${creation?.lines}`, /^undo --prefix=/);
  assert.match(await store.kvorum(`${deletion?.lines} --yes`), /changed meanwhile/);
  assert.deepEqual(await store.content('/again/'), { [key]: object({ uid: 'new' }) });
});

test('a revision of several keys has a line for each terminating object, and one for the rest', async () => {
  const key = (name: string) => `/many/claims/${name}`;
  await store.put({
    [key('shop/a')]: object(),
    [key('shop/b')]: object(),
    [key('web/a')]: object(),
  });
  await store.put({ [key('shop/b')]: object(MARK) });
  const others = { [key('shop/a')]: object({ name: 'later' }), [key('web/a')]: object(MARK) };
  await store.put(others);
  await store.kvorum(`del ${key('shop/')} --prefix`);
  await undoNewest('/many/');
  assert.deepEqual(await store.content('/many/'), { ...others, [key('shop/b')]: object() });
});

test('a namespace comes back with a claim that was marked before it', async () => {
  const [namespace, claim] = ['/both/namespaces/shop', '/both/claims/shop/a'];
  const good = { [namespace]: object({ uid: 'shop' }, 'Namespace'), [claim]: object() };
  await store.put(good);
  await store.put({ [claim]: object(MARK) });
  await store.put({ [namespace]: object({ uid: 'shop', ...MARK }, 'Namespace') });
  for (const key of [claim, namespace]) await store.client.delete(key);
  await undoNewest('/both/namespaces/');
  assert.deepEqual(await store.content('/both/'), good);
});

test('a marked claim does not come back before its owner', async () => {
  const keys = ['namespaces/shop', 'statefulsets/shop/a', 'claims/shop/a'];
  const [namespace = '', owner = '', claim = ''] = keys.map((key) => `/owned/${key}`);
  const owned = { ownerReferences: [{ kind: 'StatefulSet', name: 'a', uid: 'set' }] };
  const good = {
    [namespace]: object({ uid: 'shop' }, 'Namespace'),
    [owner]: object({ uid: 'set' }, 'StatefulSet'),
    [claim]: object(owned),
  };
  await store.put(good);
  await store.put({ [claim]: object({ ...owned, ...MARK }) });
  await store.put({ [namespace]: object({ uid: 'shop', ...MARK }, 'Namespace') });
  for (const key of [claim, owner, namespace]) await store.client.delete(key);

  const [{ row = '', lines = [] } = {}] = await rowsOf('/owned/namespaces/');
  assert.equal(lines.length, 1);
  const [, flag = ''] = /give the last line (--rev=\d+), or an earlier/.exec(row) ?? [];
  await store.kvorum(`${lines[0]?.replace(/--rev=\d+/, flag)} --yes`);
  assert.deepEqual(await store.content('/owned/'), good);
});

test('a row says so if it has too many terminating objects for a line each', async () => {
  for (const value of [object(), object(MARK)])
    for (let at = 0; at < 21; at++) await store.put({ [`/crowd/claims/shop/${at}`]: value });
  await store.kvorum('del /crowd/ --prefix');
  const [row] = await rowsOf('/crowd/');
  assert.match(`${row?.row}`, /not all objects were checked/);
});

test('the line of an encrypted object names its key, so that an earlier --rev is safe', async () => {
  const key = '/sealed/claims/shop/a';
  for (const text of ['a', 'b']) await store.put({ [key]: `k8s:enc:aescbc:v1:key1:${text}` });
  await store.client.delete(key);
  const end = await store.revision();
  const [row] = await rowsOf('/sealed/');
  assert.match(`${row?.row}`, /encrypted.* earlier --rev/);
  assert.deepEqual(row?.lines, [`undo ${key} --rev=${end - 1} --until=${end}`]);
});

test('a Pod whose mark is compacted comes back from the backup', async () => {
  const key = '/late/pods/shop/a';
  await untilSaved(`file://${backup}`, await store.put({ [key]: object({}, 'Pod') }));
  // The line's time is a second before the mark.
  const markMs = Date.now() + 1500;
  await waitUntil('the time of the mark', () => Date.now() >= markMs);
  const deletionTimestamp = new Date(markMs + 30_000).toISOString();
  await store.put({ [key]: object({ deletionTimestamp, deletionGracePeriodSeconds: 30 }, 'Pod') });
  await store.kvorum(`compaction ${await store.put({ '/other': '' })}`);
  await store.client.delete(key);
  await untilSaved(`file://${backup}`, await store.revision());
  const [row] = await rowsOf('/late/');
  assert.match(`${row?.row}`, /compacted, so add --from/);
  await store.kvorum(`${row?.lines} --from=${backup} --yes`);
  assert.deepEqual(await store.content('/late/'), { [key]: object({}, 'Pod') });
});
