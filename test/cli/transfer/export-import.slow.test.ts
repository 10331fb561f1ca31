import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { it } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { GrpcCode } from '../../../src/base/errors.js';
import { CallError } from '../../../src/cli/etcdctl/connection.js';
import { Cluster, HistoryState } from '../../../src/cli/transfer/cluster.js';
import { EMPTY, keysIn, rangeOfPrefix } from '../../../src/cli/transfer/state.js';
import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { programAt, requireProgram } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { numbered, type Store, startStore } from './support.js';

const bytesIn = async ({ client }: Store) =>
  (await client.range('')).kvs.map(({ key, value }) => [key, value]);

const linesOf = (pairs: Record<string, string>) =>
  Object.entries(pairs)
    .map(([key, value]) => `{"key_text":"${key}","value_text":"${value}"}\n`)
    .join('');

it('any bytes go to etcd, and come back by export, by its etcdctl and from its snapshot', async (t) => {
  const [server, etcdctl] = [requireProgram(t, 'etcd'), requireProgram(t, 'etcdctl')];
  if (server === undefined || etcdctl === undefined) return;
  const [ours, etcd] = await Promise.all([
    startStore(t),
    startStore(t, { program: programAt(server) }),
  ]);
  await Promise.all(
    Array.from({ length: 256 }, (_, byte) =>
      ours.client.call(KV.methods.put, { key: Buffer.from([byte]), value: randomBytes(byte * 40) }),
    ),
  );
  const wanted = await bytesIn(ours);
  await etcd.kvorum('import -', await ours.kvorum('export --prefix='));
  assert.deepEqual(await bytesIn(etcd), wanted);

  const snapshot = join(temporaryDirectory(t), 'etcd.db');
  await etcd.kvorum(`snapshot save ${snapshot}`);
  const get = [
    `--endpoints=${etcd.member.clientUrl}`,
    'get',
    '',
    '--prefix',
    '-w',
    'json',
    '--order=DESCEND',
  ];
  for (const file of [
    await etcd.kvorum('export --prefix='),
    await etcd.kvorum(`export --prefix= --from=${snapshot}`),
    (await runCommand(etcdctl, get)).stdout,
  ]) {
    await ours.kvorum('del  --prefix');
    assert.match(await ours.kvorum('import -', file), /Done: 256 of 256/);
    assert.deepEqual(await bytesIn(ours), wanted);
  }

  const then = await etcd.revision();
  await etcd.kvorum('del a z');
  await etcd.kvorum(`undo --prefix= --rev=${then} --yes`);
  assert.deepEqual(await bytesIn(etcd), wanted);
  await etcd.kvorum('del a c');
  const deletion = await etcd.revision();
  await etcd.put({ b: 'later', new: 'later' });
  const line = `undo --prefix= --rev=${deletion - 1} --until=${deletion} --yes`;
  assert.match(await etcd.kvorum(line), /^1 key to create:\n {2}a\n1 key changed meanwhile/);
  await etcd.refuses(`undo --prefix= --at=${new Date().toISOString()}`, /use --rev/);
});

it('import writes nothing of a faulty file, and replaces values only when asked', async (t) => {
  const store = await startStore(t, { flags: ['--max-request-bytes=10000', '--max-txn-ops=1'] });
  const keys = numbered('/', 300, 'x'.repeat(4000));
  const file = linesOf(keys);
  const revision = await store.put({ '/7': 'mine' });
  await store.refuses(
    'import - --yes',
    /nothing was imported: line 301: .*cut off/,
    `${file}{"key`,
  );
  await store.refuses('import - --yes', /the key \/3 is given twice/, file + linesOf({ '/3': '' }));
  await store.refuses(
    'import - --yes --temp-dir=missing',
    /Choose a directory with --temp-dir/,
    file,
  );
  await store.refuses('import missing.jsonl', /no such file/);
  await store.refuses('import -', /would replace values/, file);
  await store.kvorum('import - --yes --dry-run', file);
  assert.equal(await store.revision(), revision);

  const large = linesOf({ '/large': 'x'.repeat(10_000), '/huge': 'x'.repeat(3_000_000) });
  await store.refuses(
    'import - --yes',
    /2 keys not written: raise --max-request-bytes/,
    large + file,
  );
  assert.deepEqual(await store.content('/'), keys);
});

it('a stream that breaks goes on in pages, at the same revision', async (t) => {
  const store = await startStore(t);
  const revision = await store.put(numbered('/', 100, 'x'.repeat(4000)));
  const wanted = await bytesIn(store);
  const connection: Cluster['connection'] = {
    unary: (method, request) => store.client.call(method, request),
    async *serverStream(method, request) {
      const parts = await store.client.collect(method, request);
      assert.ok(parts.length > 1);
      yield* parts.slice(0, 1);
      await store.put(numbered('/', 200, 'later'));
      throw new CallError(GrpcCode.unavailable, 'connection closed');
    },
  };
  const state = new HistoryState(new Cluster(connection, 60_000, systemClock), revision);
  const found = [];
  for await (const { key, value } of keysIn(state, [rangeOfPrefix(EMPTY)]))
    found.push([key, value]);
  assert.deepEqual(found, wanted);
});

it('import replaces one prefix by another, in keys only', async (t) => {
  const store = await startStore(t);
  const keys = { '/café/a': '/café/a', '/café/b/café/': 'é', '/other/a': '1' };
  await store.put(keys);
  const file = await store.kvorum('export --prefix=');
  assert.match(file, /"\/café\/a"/);
  const revision = await store.revision();
  for (const [flags, message] of Object.entries({
    '--prefix=/café/': /together/,
    '--dest-prefix=/bistro/': /together/,
    '--prefix=/cafe/ --dest-prefix=/bistro/': /no key has the prefix \/cafe\//,
    '--prefix=/other/a --dest-prefix=': /would be empty/,
    '--prefix=/café/ --dest-prefix=/other/': /would replace values/,
  })) {
    await store.refuses(`import - ${flags}`, message, file);
  }
  await store.refuses('import -', /another code page/, Buffer.from(file).toString('latin1'));
  assert.equal(await store.revision(), revision);
  const { stderr } = await store.run('import - --prefix=/café/ --dest-prefix=/bistro/', file);
  assert.match(stderr, /note: 1 key without the prefix, and left out/);
  assert.deepEqual(await store.content('/'), {
    ...keys,
    '/bistro/a': '/café/a',
    '/bistro/b/café/': 'é',
  });
});

it('an export that was saved through a terminal can be imported, and keeps its warnings', async (t) => {
  if (requireProgram(t, 'script') === undefined) return;
  const store = await startStore(t);
  const keys = { '/shop/é': '1', '/shop2': '2' };
  await store.put(keys);
  const flags = `--endpoints=${store.member.clientUrl} --command-timeout=60s --dial-timeout=60s`;
  const line = `ETCDCTL_TYPO=1 ${join(repositoryRoot, 'bin/kvorum')} export --prefix=/shop ${flags}`;
  const { stdout } = await runCommand('script', ['-qec', line, '/dev/null']);
  assert.match(stdout, /"warning":"warning: the prefix ends within a name.*\r\n$/);
  await store.kvorum('del /shop --prefix');
  await store.kvorum('import -', stdout);
  assert.deepEqual(await store.content('/'), keys);
});
