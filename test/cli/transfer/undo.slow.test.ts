import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { readKey } from '../../../src/backup/index.js';
import { KV, Lease } from '../../../src/proto/generated/etcdserverpb.js';
import { Inspect } from '../../../src/proto/generated/kvorumpb.js';
import { untilSaved } from '../../backup/saved.js';
import { CleanupList } from '../../support/cleanup.js';
import { RunningCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { prefixEnd } from '../../support/etcd-client.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';
import { numbered, type Store, startStore } from './support.js';

describe('undo', () => {
  const cleanup = new CleanupList();
  const backupUrl = `file://${temporaryDirectory(cleanup)}`;
  const keyFile = join(temporaryDirectory(cleanup), 'key');
  const keyFlag = `--backup-encryption-key-file=${keyFile}`;
  let store: Store;
  before(async () => {
    writeFileSync(keyFile, randomBytes(32).toString('hex'), { mode: 0o600 });
    store = await startStore(cleanup, { flags: [`--backup-url=${backupUrl}`, keyFlag] });
  });
  after(() => cleanup.run());
  const compact = async () => store.kvorum(`compaction ${await store.put({ tick: '' })}`);

  it('shows its changes, makes them as new writes, and deletes only when asked', async () => {
    const then = await store.put({ '/a/gone': '1', '/a/wrong': '2', '/a/same': '3', '/a0': 'old' });
    await store.client.delete('/a/gone');
    const now = await store.put({ '/a/wrong': 'x', '/a/new\x1b': '4', '/a0': 'later' });
    const undo = `undo --prefix /a/ --rev ${then}`;
    assert.deepEqual((await store.kvorum(undo)).split('\n'), [
      '1 key to create:',
      '  /a/gone',
      '    + 1',
      '1 key to replace:',
      '  /a/wrong',
      '    - x',
      '    + 2',
      '1 key created later, and kept (see --delete-newer):',
      '  "/a/new\\x1b"',
      '1 key already right',
      `Nothing was changed. To do this, add: --yes --unchanged-since=${now}`,
      '',
    ]);
    assert.match(await store.kvorum(`${undo} --yes --dry-run --list`), /^same +\/a\/same$/m);
    assert.equal(await store.revision(), now);

    const watch = store.client.watch({
      key: Buffer.from('/'),
      rangeEnd: prefixEnd('/'),
      startRevision: now + 1,
    });
    assert.match(await store.kvorum(`${undo} --yes`), /Done: 2 of 2 keys/);
    assert.deepEqual((await watch.waitForEvents(2)).map(({ kv }) => `${kv?.key}`).sort(), [
      '/a/gone',
      '/a/wrong',
    ]);
    watch.cancel();
    assert.match(await store.kvorum(`${undo} --yes`), /Nothing to change/);
    assert.equal(await store.revision(), now + 2);
    await store.kvorum(`${undo} --yes --delete-newer`);
    assert.deepEqual(await store.content('/a'), {
      '/a/gone': '1',
      '/a/wrong': '2',
      '/a/same': '3',
      '/a0': 'later',
    });
  });

  it('leaves alone what has changed since it was shown', async () => {
    const then = await store.put(numbered('/b/', 4, 'good'));
    await store.client.delete('/b/0');
    const shown = await store.put({ '/b/1': 'bad', '/b/2': 'bad', '/b/3': 'bad', '/b/4': 'bad' });
    const later = { '/b/0': 'later', '/b/1': 'later', '/b/4': 'later', '/b/5': 'later' };
    await store.put(later);
    await store.client.delete('/b/2');
    const output = await store.kvorum(
      `undo --prefix=/b/ --rev=${then} --delete-newer -y --unchanged-since=${shown}`,
    );
    assert.match(output, /5 keys changed meanwhile.*Done: 1 of 1/s);
    assert.deepEqual(await store.content('/b/'), { ...later, '/b/3': 'good' });
    const again = await store.kvorum(`undo --prefix=/b/ --rev=${then} --unchanged-since=${then}`);
    assert.match(again, /3 keys changed meanwhile.*1 key already right/s);
  });

  it('returns a key to its lease, and brings back no lock whose lease has ended', async () => {
    const { client } = store;
    for (const id of [1n, 2n]) {
      await client.call(Lease.methods.leaseGrant, { id, ttl: 3600 });
      await client.call(KV.methods.put, { key: Buffer.from(`/c/${id}`), lease: id });
    }
    const undo = `undo --prefix=/c/ --rev=${await store.revision()} --yes`;
    const leases = async () => (await client.range('/c/')).kvs.map(({ lease }) => lease);
    await client.delete('/c/1');
    await client.call(Lease.methods.leaseRevoke, { id: 2n });
    assert.match(
      await store.kvorum(undo),
      /a lease that still lives.*\n1 key left out, because the lease has ended/,
    );
    assert.deepEqual(await leases(), [1n]);
    assert.match(await store.kvorum(`${undo} --ended-leases=permanent`), /to become permanent/);
    assert.deepEqual(await leases(), [1n, 0n]);
    assert.match(await store.kvorum(`${undo} --ended-leases=10m`), /granted again for 10m/);
    assert.deepEqual(await leases(), [1n, 2n]);
    assert.match(await store.kvorum('lease timetolive 2'), /TTL\(600s\)/);
  });

  it('finds a time in the history, and after a compaction in the backup', async (t) => {
    const then = await store.put({ '/d/a': 'good' });
    await untilSaved(backupUrl, then, await readKey(keyFile));
    let unixMs = 0;
    await waitUntil('the member to note the revision', async () => {
      unixMs = Date.now() - 1;
      return (await store.client.call(Inspect.methods.revisionAt, { unixMs })).revision === then;
    });
    const at = `--at=${new Date(unixMs).toISOString()}`;
    const dir = temporaryDirectory(t);
    const from = `--from=${backupUrl} ${keyFlag} --temp-dir=${dir}`;
    for (const moment of [at, `${at} ${from}`, `--rev=${then} ${from}`]) {
      await store.client.delete('/d/a');
      await store.kvorum(`undo --prefix=/d/ --yes ${moment}`);
      assert.deepEqual(await store.content('/d/'), { '/d/a': 'good' });
      await compact();
    }
    assert.deepEqual(readdirSync(dir), []);
    await store.refuses(`undo --prefix=/d/ ${at}`, /has been compacted. Name the backup/);
    await store.refuses(`undo --prefix=/d/ ${at} --from=${backupUrl}`, /is encrypted/);
    const other = await startStore(t);
    await other.refuses(
      `undo --prefix=/d/ --yes ${at} ${from}`,
      /the backup is of cluster .* add --cluster=/,
    );
  });

  it('reads any revision of a snapshot file, unless that is damaged', async (t) => {
    const first = await store.put({ '/e/a': 'first' });
    await store.put({ '/e/a': 'second', '/e/b': 'second' });
    const file = join(temporaryDirectory(t), 'snapshot.db');
    await store.kvorum(`snapshot save ${file}`);
    const shown = await store.put({ '/e/a': 'bad' });
    await store.put({ '/e/b': 'later' });
    await compact();
    const undo = `undo --prefix=/e/ --yes --from=${file}`;
    await store.kvorum(`${undo} --unchanged-since=${shown}`);
    assert.deepEqual(await store.content('/e/'), { '/e/a': 'second', '/e/b': 'later' });
    await store.kvorum(`${undo} --rev=${first} --delete-newer`);
    assert.deepEqual(await store.content('/e/'), { '/e/a': 'first' });
    const other = await startStore(t);
    await other.put({ '/e/own': '' });
    await other.refuses(`${undo} --delete-newer`, /is not this cluster's past: it lacks \/e\/own/);
    await store.refuses(
      `undo --prefix=/e/ --from=${store.member.dataDirectory}`,
      /is a data directory/,
    );
    await store.refuses(`${undo} --rev=${shown}`, /has only the revisions/);
    writeFileSync(file, readFileSync(file, 'latin1').replace('second', 'Second'), 'latin1');
    await store.refuses(undo, /expected sha256/);
    writeFileSync(file, '{}');
    await store.refuses(undo, /is not a whole snapshot/);
  });

  it('is finished by a second run after a kill, within the rate of a quota', async (t) => {
    const keys = numbered('/f/', 60, 'x'.repeat(20_000));
    const then = await store.put(keys);
    await store.kvorum('del /f/ --prefix');
    await store.kvorum('quota set /f/ --writes=1/s');
    await waitUntil('the quota', async () => {
      const results = await Promise.allSettled(
        [1, 2, 3, 4, 5].map(() => store.client.put('/f/x', '')),
      );
      return results.some(({ status }) => status === 'rejected');
    });
    const start = await store.revision();
    const dir = temporaryDirectory(t);
    const undo = `undo --prefix=/f/ --rev=${then} --yes --delete-newer --temp-dir=${dir}`;
    const killed = new RunningCommand(join(repositoryRoot, 'bin/kvorum'), [
      `--endpoints=${store.member.clientUrl}`,
      ...undo.split(' '),
    ]);
    t.after(() => killed.signal('SIGKILL'));
    await waitUntil('its first write', async () => (await store.revision()) > start);
    killed.signal('SIGKILL');
    const [advice] = /--unchanged-since=\d+/.exec((await killed.end()).stderr) ?? [];
    assert.deepEqual(readdirSync(dir), []);
    await store.kvorum('quota set /f/ --writes=1000/s');
    await store.kvorum(`${undo} ${advice}`);
    assert.deepEqual(await store.content('/f/'), keys);
    assert.ok((await store.client.range('/f/')).kvs.every(({ version }) => version === 1));
  });

  it('takes the objects of one namespace, owners first and the namespace last', async () => {
    const object = (kind: string, ...owners: string[]) =>
      JSON.stringify({
        apiVersion: 'v1',
        kind,
        metadata: { ownerReferences: owners.map((kind) => ({ kind })) },
      });
    const own = {
      '/k/z.example.com/secretapps/specs/a': 'k8s:enc:aescbc:v1:key1:…',
      '/k/z.example.com/apps/specs/a': object('App'),
      '/k/deployments/specs/a': object('Deployment', 'App'),
      '/k/replicasets/specs/a': object('ReplicaSet', 'Deployment'),
      '/k/pods/specs/a': object('Pod', 'ReplicaSet'),
      '/k/services/specs/specs/a': object('Service', 'Pod'),
      '/k/secrets/specs/a': 'k8s:enc:aescbc:v1:key1:…',
      '/k/configmaps/specs/a': object('ConfigMap', 'Secret'),
      '/k/namespaces/specs': object('Namespace'),
    };
    const others = [
      'health',
      'minions/specs',
      'namespaces/specs2',
      'pods/specs2/a',
      'pods/b/specs',
      'services/specs/b/a',
      'example.com/specs/a',
    ];
    const then = await store.put({
      ...own,
      ...Object.fromEntries(others.map((path) => [`/k/${path}`, ''])),
    });
    const terminating = object('Namespace').replace(
      '"owner',
      '"deletionTimestamp":"2026-12-17T09:30:00Z",$&',
    );
    const undo = 'undo --prefix=/k --kubernetes-namespace=specs --yes';
    const written = async () =>
      (await store.client.range('/k/')).kvs
        .sort((a, b) => a.modRevision - b.modRevision)
        .map(({ key }) => `${key}`);
    await store.kvorum('del /k/ --prefix');
    await store.refuses(`${undo} --rev=${then + 1}`, /the namespace specs did not exist/);
    await store.kvorum(`${undo} --rev=${then}`);
    assert.deepEqual(await written(), Object.keys(own));

    await store.kvorum('del /k/ --prefix');
    const late = await store.put({ '/k/namespaces/specs': terminating });
    await store.refuses(`${undo} --rev=${late}`, /was already being deleted/);
    assert.match(await store.kvorum(`${undo} --rev=${then}`), /was terminating/);
    assert.equal((await written())[0], '/k/namespaces/specs');
  });

  it('names the objects that controllers delete again or make anew, and a way to retry', async () => {
    const pod = (uid: string) =>
      JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { uid } });
    const pods = {
      '/registry/pods/a/b': 'k8s:enc:',
      '/registry/pods/a/c': 'k8s:enc:',
      '/registry/pods/a/d': pod('old'),
    };
    await store.put(pods);
    await store.kvorum('del /registry/ --prefix');
    const etcdctl = (...words: string[]) =>
      execFileSync(join(repositoryRoot, 'bin/etcdctl'), [
        `--endpoints=${store.member.clientUrl}`,
        '--command-timeout=60s',
        ...words,
      ]);
    const onError = (text: string) => {
      if (!text.startsWith('Checking that')) return;
      etcdctl('del', '/registry/pods/a/b');
      etcdctl('put', '/registry/pods/a/d', pod('new'));
    };
    const [undo] = /undo .*/.exec(await store.kvorum('history --prefix /registry/')) ?? [];
    const { stdout, stderr, exitCode } = await store.run(`${undo} --yes`, '', onError);
    assert.match(stderr, /2 keys did not stay.*\n$/);
    assert.equal(exitCode, 1);
    assert.match(stdout, /restart kube-controller-manager/);
    assert.match(
      stdout,
      /2 keys deleted again.*\n(?: {2}\/registry\/pods\/a\/[bd]\n){2}note.*\nDone: 1 of 3 keys\. 2 keys did not stay\.\n$/,
    );
    const [, flag] = /once more with (\S+)\. That also takes back/.exec(stdout) ?? [];
    assert.match(await store.kvorum(`${undo} ${flag}`), /^1 key to create.*1 key to replace/ms);
  });

  it('explains a wrong command line, and changes nothing', async () => {
    const revision = await store.revision();
    for (const [flags, message] of Object.entries({
      '--rev=2': /--prefix or --kubernetes-namespace is required/,
      '--prefix=/a/ --at=': /--rev or --at is required/,
      '/a --at 10 minutes back': /--at takes/,
      '--prefix=/a/ --rev=3 --until=3': /--until needs --rev with an earlier/,
      '--prefix=/a/ --at=@1 --until=3': /--until needs --rev/,
      '--prefix=/a/ --rev=3 --until=99999': /only at revision/,
      '/a /b --rev=2': /name one key/,
      '--prefix --rev=2': /as in --prefix=\/shop\//,
      '/a/ --prefix=/b/ --rev=2': /name one key/,
      '/a/ --prefix --rve=2 --rev=2': /unknown flag: --rve/,
      '--prefix=/a/': /--rev or --at is required/,
      '--prefix=/a/ --rev=0': /1 or more/,
      '--prefix=/a/ --rev=99999': /only at revision/,
      '--prefix=/a/ --at=2999-01-01T00:00:00Z': /in the future/,
      '--prefix=/a/ --at=2001-01-01T00:00:00Z': /has started later/,
      '--prefix=/a/ --at=noon': /--at takes/,
      '--prefix=/a/ --from=missing.db': /no such file/,
      '--prefix=/a/ --rev=2 --ended-leases=keep': /--ended-leases takes/,
      '--kubernetes-namespace= --rev=2': /not the name of a namespace/,
    })) {
      await store.refuses(`undo --yes ${flags}`, message);
    }
    assert.equal(await store.revision(), revision);
  });

  it('needs the rights to its keys, and no others', async () => {
    const then = await store.put({ '/g/a': 'good' });
    await store.put({ '/g/a': 'bad' });
    for (const line of [
      'user add root:r',
      'user add g:g',
      'role add g',
      'user grant-role g g',
      'role grant-permission g readwrite /g/ --prefix',
      'auth enable',
    ]) {
      await store.kvorum(line);
    }
    await store.refuses(`--user=g:g undo --prefix=/ --rev=${then} --yes`, /permission denied/);
    await assert.rejects(store.client.call(Inspect.methods.revisionAt, {}), /user name is empty/);
    await store.kvorum(`--user=g:g undo --prefix=/g/ --rev=${then} --yes`);
    assert.match(await store.kvorum('--user=g:g export --prefix=/g/'), /"good"/);
  });
});
