/** The `undo` lines that `history --prefix` prints, run as printed. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { untilSaved } from '../../backup/saved.js';
import { CleanupList } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { prefixEnd } from '../../support/etcd-client.js';
import fc from '../../support/fast-check.js';
import { sized } from '../../support/size.js';
import { numbered, type Store, startStore } from './support.js';

const cleanup = new CleanupList();
const backup = temporaryDirectory(cleanup);
let store: Store;
before(async () => {
  store = await startStore(cleanup, { flags: [`--backup-url=file://${backup}`] });
});
after(() => cleanup.run());

/** Each row, newest first, with its line as arguments of `kvorum`. */
async function rowsOf(flags: string) {
  const text = await store.kvorum(`history --limit=0 ${flags}`);
  return [...text.matchAll(/^revision (\d+), (.*)\n.* (undo .*)/gm)].map(
    ([, revision, row, line]) => ({
      revision: Number(revision),
      row: `${row}`,
      line: `${line}`,
    }),
  );
}

/** Previews a line, and confirms it as the preview says. */
async function confirm(line: string): Promise<string> {
  const preview = await store.kvorum(line);
  const [, flags] = /add: (.*)/.exec(preview) ?? [];
  return flags === undefined ? preview : store.kvorum(`${line} ${flags}`);
}

describe('a printed line', () => {
  it('undoes its own revision in any history, and changes nothing else', async () => {
    const name = fc.constantFrom(...'a a/1 a/2 b c d e f ../out'.split(' '));
    const write = fc.record({ name, value: fc.option(fc.constantFrom('x', 'y', ''), { freq: 3 }) });
    const step = fc.oneof(
      {
        weight: 5,
        arbitrary: fc.uniqueArray(write, {
          minLength: 1,
          maxLength: 4,
          selector: (one) => one.name,
        }),
      },
      { weight: 1, arbitrary: fc.constant('range' as const) },
    );
    let [round, undone, kept] = [0, 0, 0];
    const property = fc.property(
      fc.array(step, { minLength: 2, maxLength: 8, size: 'max' }),
      fc.array(fc.tuple(fc.nat(), fc.option(step)), { minLength: 4, maxLength: 4 }),
      async (steps, undos) => {
        const root = `/random/${round++}/`;
        const prefix = `${root}in/`;
        const read = async (revision = 0) => {
          const range = { key: Buffer.from(root), rangeEnd: prefixEnd(root), revision };
          const { kvs } = await store.client.call(KV.methods.range, range);
          return new Map(
            kvs.map(({ key, value, modRevision }) => [
              `${key}`,
              { value: `${value}`, modRevision },
            ]),
          );
        };
        const play = (one: (typeof steps)[number]) =>
          store.client.call(KV.methods.txn, {
            success:
              one === 'range'
                ? [
                    {
                      requestDeleteRange: {
                        key: Buffer.from(`${prefix}a`),
                        rangeEnd: Buffer.from(`${prefix}d`),
                      },
                    },
                  ]
                : one.map(({ name, value }) => {
                    const key = Buffer.from(join(prefix, name));
                    return value === null
                      ? { requestDeleteRange: { key } }
                      : { requestPut: { key, value: Buffer.from(value) } };
                  }),
          });
        const changedAt = async (revision: number) => {
          const [earlier, later] = [await read(revision - 1), await read(revision)];
          const keys = [...new Set([...earlier.keys(), ...later.keys()])];
          return keys.filter(
            (key) => earlier.get(key)?.modRevision !== later.get(key)?.modRevision,
          );
        };
        for (const one of steps) await play(one);
        const rows = await rowsOf(`--prefix=${prefix}`);
        for (const [choice, meanwhile] of undos) {
          const row = rows[choice % rows.length];
          if (row === undefined) return;
          if (meanwhile !== null) await play(meanwhile);
          const [newest, wanted] = [await store.revision(), await read()];
          const later = new Set<string>();
          for (let at = row.revision + 1; at <= newest; at++)
            for (const key of await changedAt(at)) later.add(key);
          const past = await read(row.revision - 1);
          for (const key of await changedAt(row.revision)) {
            const old = past.get(key);
            if (later.has(key)) kept++;
            if (later.has(key) || !key.startsWith(prefix) || old?.value === wanted.get(key)?.value)
              continue;
            undone++;
            if (old === undefined) wanted.delete(key);
            else wanted.set(key, { value: old.value, modRevision: 0 });
          }
          await confirm(row.line);
          const found = await read();
          for (const one of found.values()) if (one.modRevision > newest) one.modRevision = 0;
          assert.deepEqual(found, wanted, row.line);
        }
      },
    );
    await fc.assert(property, { numRuns: sized({ quick: 40, full: 500 }) });
    assert.ok(undone > 10 && kept > 10, `${undone} keys were undone, and ${kept} kept`);
  });

  it('does not bring back a key that was written and deleted again later', async () => {
    await store.put({ '/again/a': 'old' });
    await store.client.delete('/again/a');
    const [row] = await rowsOf('--prefix=/again/');
    await store.put({ '/again/a': 'later', '/again/b': 'later' });
    await store.client.delete('/again/a');
    assert.match(
      await confirm(`${row?.line}`),
      /^1 key changed meanwhile.*\n {2}\/again\/a\nNothing to/,
    );
    // Even when told to overwrite later writes, it touches only the keys of its revision.
    await confirm(`${row?.line} --unchanged-since=${await store.revision()}`);
    assert.deepEqual(await store.content('/again/'), { '/again/a': 'old', '/again/b': 'later' });
  });

  it('works for a prefix that looks like a flag', async () => {
    await store.put({ '--opt/a': 'wrong' });
    await confirm(`${(await rowsOf('--prefix=--opt/'))[0]?.line}`);
    assert.deepEqual(await store.content('--opt/'), {});
  });

  it('works with --from after a compaction', async (t) => {
    const file = join(temporaryDirectory(t), 'snapshot.db');
    for (const from of [backup, file]) {
      const keys = numbered('/saved/', 3, 'good');
      await store.put(keys);
      await store.kvorum('del /saved/ --prefix');
      const [row] = await rowsOf('--prefix=/saved/');
      await store.kvorum(`snapshot save ${file}`);
      const revision = await store.put({ '/saved/1': 'later', '/saved/3': 'later' });
      await store.kvorum(`compaction ${revision}`);
      await untilSaved(`file://${backup}`, revision);
      await store.refuses(`${row?.line}`, /has been compacted. Name the backup/);
      const output = await confirm(`${row?.line} --from=${from}`);
      assert.match(output, /warning: the history after --until is compacted/);
      assert.deepEqual(await store.content('/saved/'), {
        ...keys,
        '/saved/1': 'later',
        '/saved/3': 'later',
      });
    }
  });
});

describe("a namespace's deletion", () => {
  const object = (kind: string, metadata: object = {}) =>
    JSON.stringify({ apiVersion: 'v1', kind, metadata });
  const marked = () =>
    object('Namespace', { deletionTimestamp: new Date().toISOString().replace(/\.\d+/, '') });

  /** What the API server and its controllers write, among the writes of others. */
  async function begin(registry: string, seal = (value: string) => value) {
    const put = (path: string, value: string) => store.client.put(registry + path, seal(value));
    await put('namespaces/shop', object('Namespace'));
    await put('namespaces/shop', object('Namespace', { labels: { a: 'b' } }));
    await put('pods/shop2/a', object('Pod'));
    const paths = ['pods/shop/a', 'services/specs/shop/a', 'example.com/carts/shop/a'];
    let lastGood = 0;
    for (const path of paths) lastGood = await put(path, object('Thing'));
    const good = await store.content(registry);
    await put('namespaces/shop', marked());
    await put('pods/shop/a', object('Thing', { deletionTimestamp: '2026-12-17T09:30:00Z' }));
    await put('pods/shop2/a', object('Pod', { name: 'later' }));
    const wanted = { ...good, ...(await store.content(`${registry}pods/shop2/`)) };
    const finish = async () => {
      for (const path of paths) await store.client.delete(registry + path);
      await put('namespaces/shop', marked());
      await store.client.delete(`${registry}namespaces/shop`);
      return store.revision();
    };
    return { put, lastGood, wanted, finish };
  }

  it('is one row, whose line keeps what others have written since', async () => {
    const { put, lastGood, wanted, finish } = await begin('/registry/');
    const end = await finish();
    const line = `undo --kubernetes-namespace=shop --rev=${lastGood} --unchanged-since=${end}`;
    const rows = await rowsOf('--prefix=/registry/ --limit=3');
    assert.deepEqual(
      rows.map(({ revision }) => revision),
      [end, lastGood + 3, lastGood],
    );
    assert.match(
      `${rows[0]?.row}`,
      /namespace deleted: \/registry\/namespaces\/shop, with its objects; last good revision \d+$/,
    );
    for (const prefix of ['/registry/', '/', '/registry/namespaces/', '/registry/pods/shop/'])
      assert.equal((await rowsOf(`--prefix=${prefix}`))[0]?.line, line);
    const json = JSON.parse(await store.kvorum('history --prefix=/registry/ --limit=3 -w json'));
    assert.deepEqual(
      [json.revisions.map((one: { revision: number }) => end - one.revision), json.more],
      [[0, 1, 2], true],
    );

    await put('pods/shop/a', object('Pod', { name: 'anew' }));
    await confirm(line);
    assert.deepEqual(await store.content('/registry/'), {
      ...wanted,
      '/registry/pods/shop/a': object('Pod', { name: 'anew' }),
    });
  });

  it('is stopped by its line while it goes on', async () => {
    const { lastGood, wanted } = await begin('/going/on/');
    const [, row] = await rowsOf('--prefix=/going/');
    assert.match(`${row?.row}`, /namespace being deleted/);
    assert.equal(
      row?.line,
      `undo --kubernetes-namespace=shop --prefix=/going/on/ --rev=${lastGood} --unchanged-since=${lastGood + 2}`,
    );
    await store.client.delete('/going/on/pods/shop/a');
    await confirm(`${row?.line}`);
    assert.deepEqual(await store.content('/going/'), wanted);
    assert.match(await store.kvorum('history --prefix=/going/'), /namespace partly deleted/);
  });

  it('that was still going on is undone up to its end, and no further', async () => {
    const { put, wanted, finish } = await begin('/anew/');
    const [, row] = await rowsOf('--prefix=/anew/');
    await finish();
    const later = {
      'namespaces/shop': object('Namespace', { uid: 'new' }),
      'pods/shop/a': object('Pod', { uid: 'new' }),
    };
    for (const [path, value] of Object.entries(later)) wanted[`/anew/${path}`] = value;
    for (const [path, value] of Object.entries(later)) await put(path, value);
    await confirm(`${row?.line}`);
    assert.deepEqual(await store.content('/anew/'), wanted);
  });

  it('is found, as a guess, if the namespace is encrypted', async () => {
    const { lastGood, finish } = await begin(
      '/sealed/',
      (value) => `k8s:enc:aescbc:v1:key1:${btoa(value)}`,
    );
    await finish();
    const [row] = await rowsOf('--prefix=/sealed/');
    assert.match(`${row?.row}`, new RegExp(`namespace deleted.* revision ${lastGood} \\(a guess`));
  });

  it("is guessed to begin before the controller's report, not at an earlier change", async () => {
    const put = (path: string, sizeBytes: number) =>
      store.client.put(`/sizes/${path}`, `k8s:enc:aescbc:v1:key1:${'x'.repeat(sizeBytes)}`);
    await put('namespaces/shop', 300);
    await put('configmaps/shop/a', 100);
    await put('namespaces/shop', 330);
    const lastGood = await put('configmaps/shop/a', 101);
    await put('namespaces/shop', 350);
    await store.client.delete('/sizes/configmaps/shop/a');
    await put('namespaces/shop', 1800);
    await store.client.delete('/sizes/namespaces/shop');
    assert.match(
      `${(await rowsOf('--prefix=/sizes/'))[0]?.line}`,
      new RegExp(`--rev=${lastGood} `),
    );
  });

  it('names a time for the backup if its beginning is compacted', async () => {
    const { lastGood, finish } = await begin('/late/');
    await store.kvorum(`compaction ${lastGood + 1}`);
    await finish();
    const [row] = await rowsOf('--prefix=/late/');
    assert.match(`${row?.row}`, /compacted, so add --from/);
    assert.match(`${row?.line}`, /--prefix=\/late\/ --at=\S+\.000Z --unchanged-since=\d+$/);
  });

  it('points to the backup once it is compacted, also below a list that is cut off', async () => {
    await (await begin('/gone/')).finish();
    await store.kvorum(`compaction ${await store.put({ '/other': '' })}`);
    await store.put({ '/gone/a': '', '/gone/b': '' });
    for (const flags of ['/gone/pods/shop/', '/gone/', '/gone/ --limit=1']) {
      const { stderr } = await store.run(`history --prefix=${flags}`);
      assert.match(stderr, /is compacted up to revision \d+.* the backup: undo --from/);
    }
  });

  it('is listed by revisions for a user who may not read the namespace', async () => {
    await (await begin('/rights/')).finish();
    for (const line of [
      'user add root:r',
      'user add g:g',
      'role add g',
      'user grant-role g g',
      'role grant-permission g read /rights/pods/shop/ --prefix',
      'auth enable',
    ]) {
      await store.kvorum(line);
    }
    const rows = await rowsOf('--prefix=/rights/pods/shop/ --user=g:g');
    assert.deepEqual(
      rows.map(({ line }) => line.includes('--until')),
      [true, true, true],
    );
  });
});
