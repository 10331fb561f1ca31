/**
 * A real kube-apiserver and kube-controller-manager on three members over mutual TLS, with the
 * events in a second cluster, and OpenShift's prefix. The tests share this control plane and run in order.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { untilSaved } from '../backup/saved.js';
import { TestCa } from '../support/certificates.js';
import { CleanupList } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { type ApiServer, startApiServer, startControllerManager } from './support/api-server.js';
import type { KubernetesClient, KubernetesObject, List } from './support/client.js';
import type { Daemon } from './support/daemon.js';
import { RESTORE_BUMP, Store, succeeded } from './support/store.js';

const PATIENCE_MS = 180_000;
const NAMESPACES = '/api/v1/namespaces';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';

const cleanup = new CleanupList();
const backupUrl = `file://${temporaryDirectory(cleanup)}`;
const encryptionFile = join(temporaryDirectory(cleanup), 'encryption.json');
let controllers: Daemon;
let store: Store;
let eventStore: Store;
let server: ApiServer;
let client: KubernetesClient;

/** The API server encrypts Secrets with the first key, and can read only these. */
function setEncryptionKeys(...names: string[]): void {
  const keys = names.map((name) => ({ name, secret: btoa(name.padEnd(32)) }));
  const resources = [{ resources: ['secrets'], providers: [{ aescbc: { keys } }] }];
  const type = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration' };
  writeFileSync(encryptionFile, JSON.stringify({ ...type, resources }));
}

async function startControlPlane(): Promise<void> {
  setEncryptionKeys('key1');
  const authority = TestCa.create(cleanup);
  store = await Store.start(cleanup, authority, ['m1', 'm2', 'm3'], [`--backup-url=${backupUrl}`]);
  eventStore = await Store.start(cleanup, authority, ['events']);
  const { certFile, keyFile } = authority.issue('api', { names: [], usages: 'clientAuth' });
  server = await startApiServer(cleanup, {
    etcdServers: store.clientUrls,
    flags: [
      '--etcd-prefix=/kubernetes.io',
      `--encryption-provider-config=${encryptionFile}`,
      `--etcd-cafile=${authority.caFile}`,
      `--etcd-certfile=${certFile}`,
      `--etcd-keyfile=${keyFile}`,
      `--etcd-servers-overrides=/events#${eventStore.clientUrls.join(';')}`,
      // So every list and watch of secrets reaches the store. Config maps come from the cache.
      '--watch-cache-sizes=secrets#0',
      // The last test switches it on.
      '--etcd-compaction-interval=0',
    ],
  });
  client = server.client;
  controllers = await startControllerManager(cleanup, server);
}

const eventually = (what: string, condition: () => boolean | Promise<boolean>) =>
  waitUntil(what, condition, PATIENCE_MS);

const namesOf = (objects: readonly KubernetesObject[]): string[] =>
  objects.map(({ metadata }) => metadata.name);

const namesAt = async (path: string): Promise<string[]> =>
  namesOf((await client.get<List>(path)).items);

/**
 * Waits until the API server has filled its cache of each resource from a store past `revision`.
 * Each cache has a connection of its own, and is filled at its own time, after a start or a restore.
 * Meanwhile its lists get 429, on etcd too, and `/readyz` does not show it.
 */
async function untilCached(paths: readonly string[], revision: number): Promise<void> {
  for (const path of paths) {
    await eventually(`the cache of ${path}`, async () => {
      const { status, body } = await client.send('GET', `${path}?resourceVersion=0`);
      if (status === 429 && body.includes('storage is (re)initializing')) return false;
      assert.equal(status, 200, body);
      return Number(JSON.parse(body).metadata.resourceVersion) > revision;
    });
  }
}

const numbered = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}-${String(index).padStart(3, '0')}`);

/** Returns the path of a new namespace. */
async function newNamespace(name: string): Promise<string> {
  await client.create(NAMESPACES, { metadata: { name } });
  return `${NAMESPACES}/${name}`;
}

/** Repeats a creation that a failure of the store has cut off, as controllers do. */
async function createSurely(path: string, object: unknown): Promise<void> {
  await eventually(`a new object in ${path}`, async () => {
    const { status, body } = await client.send('POST', path, object);
    assert.ok([201, 409, 429].includes(status) || status >= 500, body);
    return status === 201 || status === 409;
  });
}

function deployment(name: string, replicas: number) {
  const labels = { app: name };
  const containers = [{ name, image: `registry.example.com/${name}` }];
  const template = { metadata: { labels }, spec: { containers } };
  return { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } };
}

function untilPods(app: string, count: number) {
  const pods = `${NAMESPACES}/default/pods?labelSelector=app=${app}`;
  return eventually(`${count} pods of ${app}`, async () => (await namesAt(pods)).length === count);
}

async function defineResource(kind: string, scope: 'Cluster' | 'Namespaced'): Promise<void> {
  const plural = `${kind.toLowerCase()}s`;
  const schema = { type: 'object', properties: { size: { type: 'integer' } } };
  await client.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: `${plural}.example.com` },
    spec: {
      group: 'example.com',
      scope,
      names: { plural, kind },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: schema } }],
    },
  });
  const path = `/apis/example.com/v1/${plural}`;
  await eventually(plural, async () => (await client.send('GET', path)).status === 200);
}

describe('a control plane', () => {
  before(startControlPlane);
  after(() => cleanup.run());

  test('a Deployment gets its pods, is scaled, and takes them along when it goes', async () => {
    await client.create(DEPLOYMENTS, deployment('web', 3));
    await untilPods('web', 3);
    await client.call('PATCH', `${DEPLOYMENTS}/web`, { spec: { replicas: 5 } });
    await untilPods('web', 5);
    assert.equal((await store.keys('/kubernetes.io/pods/default/web-')).length, 5);
    await client.call('DELETE', `${DEPLOYMENTS}/web`);
    await untilPods('web', 0);
    assert.deepEqual(await store.keys('/kubernetes.io/pods/'), []);
  });

  test('its events are in the second cluster, with a lease, and nothing else is', async () => {
    const events = `${NAMESPACES}/default/events?fieldSelector=reason=ScalingReplicaSet`;
    await eventually('an event', async () => (await namesAt(events)).length > 0);
    const key = `/kubernetes.io/events/default/${(await namesAt(events))[0]}`;
    assert.match(succeeded(await eventStore.etcdctl(['get', key, '-w', 'json'])), /"lease":[1-9]/);
    const kinds = (await eventStore.keys('/kubernetes.io/')).map((each) => each.split('/')[2]);
    assert.deepEqual([...new Set(kinds)], ['events']);
    assert.deepEqual(await store.keys('/kubernetes.io/events/'), []);
  });

  test('a custom resource is stored, and an update from a stale version is refused', async () => {
    await defineResource('Widget', 'Cluster');
    const widgets = '/apis/example.com/v1/widgets';
    const widget = { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'a' } };
    const first = await client.create(widgets, { ...widget, size: 1 });
    await client.call('PUT', `${widgets}/a`, { ...first, size: 2 });
    assert.equal((await client.send('PUT', `${widgets}/a`, { ...first, size: 3 })).status, 409);
    const key = '/kubernetes.io/example.com/widgets/a';
    const stored = succeeded(await store.etcdctl(['get', key, '--print-value-only']));
    assert.equal(JSON.parse(stored).size, 2);
  });

  test('the line of history brings a namespace back, without what a rotated key has encrypted', async () => {
    const restartApiServer = async (...keys: string[]) => {
      setEncryptionKeys(...keys);
      await server.kill();
      await server.start();
    };
    const [club, bank] = [await newNamespace('club'), await newNamespace('bank')];
    const apps = '/apis/apps/v1/namespaces/club';
    const secret = { metadata: { name: 'db' }, data: { password: 'c2VjcmV0' } };
    await client.create(`${club}/secrets`, secret);
    await client.create(`${apps}/deployments`, deployment('door', 2));
    const ownerReferences = [];
    for (const name of ['a', 'b']) {
      const { uid } = (await client.create(`${club}/configmaps`, { metadata: { name } })).metadata;
      ownerReferences.push({ apiVersion: 'v1', kind: 'ConfigMap', name, uid });
    }
    await client.create(`${club}/configmaps`, { metadata: { name: 'shared', ownerReferences } });
    await eventually('two pods', async () => (await namesAt(`${club}/pods`)).length === 2);
    const kinds = [`${apps}/deployments`, `${apps}/replicasets`, `${club}/pods`];
    const uids = async () => {
      const lists = await Promise.all(kinds.map((path) => client.get<List>(path)));
      return lists.flatMap(({ items }) => items.map(({ metadata }) => metadata.uid));
    };
    const before = await uids();
    await client.create(`${bank}/configmaps`, { metadata: { name: 'a' } });
    let balance = 0;
    const write = () =>
      client.call('PATCH', `${bank}/configmaps/a`, { data: { balance: `${++balance}` } });

    await client.call('DELETE', club);
    await eventually(
      'its end',
      async () => (await write()) && (await client.send('GET', club)).status === 404,
    );
    await controllers.kill();
    await restartApiServer('key2');
    await client.create(`${bank}/secrets`, secret);
    const last = await write();
    const history = succeeded(
      await store.kvorum(['history', '--prefix', '/kubernetes.io/', '--limit=0']),
    );
    const rows = [...history.matchAll(/deleted: \S+\/club\b.*\n.* (undo .*)/g)];
    assert.equal(rows.length, 1, history);
    const undo = `${rows[0]?.[1]}`.split(' ');
    const preview = succeeded(await store.kvorum(undo));
    assert.match(preview, /1 key left out, encrypted with aescbc:v1:key1.*\n.*secrets\/club\/db\n/);
    assert.match(preview, /restart kube-controller-manager.*restart every kube-apiserver/s);
    controllers = await startControllerManager(cleanup, server);
    const flags = /To do this, add: (.*)/.exec(preview)?.[1]?.split(' ') ?? [];
    const { stdout, stderr, exitCode } = await store.kvorum([...undo, ...flags]);
    const [, done, all] = /Done: (\d+) of (\d+) keys/.exec(stdout) ?? [];
    assert.deepEqual([Number(all) - Number(done), exitCode], [1, 1], stdout);
    assert.match(stderr, /1 key left out.*\n$/);

    // The restarted garbage collector knows that the other owner exists.
    await client.call('DELETE', `${club}/configmaps/a`);
    await eventually('one owner less', async () => {
      const shared = await client.get<{ metadata: { ownerReferences: unknown[] } }>(
        `${club}/configmaps/shared`,
      );
      return shared.metadata.ownerReferences.length === 1;
    });
    await restartApiServer('key2');
    await untilCached(kinds, Number(last.metadata.resourceVersion));
    assert.deepEqual(await namesAt('/api/v1/secrets'), ['db']);
    assert.deepEqual(await uids(), before);
    assert.deepEqual(await client.get(`${bank}/configmaps/a`), last);

    await restartApiServer('key2', 'key1');
    const [, allow = ''] = /left out, add (\S+)\./.exec(preview) ?? [];
    assert.match(succeeded(await store.kvorum([...undo, ...flags, allow])), /Done: 1 of 1 key/);
    assert.deepEqual((await client.get<typeof secret>(`${club}/secrets/db`)).data, secret.data);
    // Controllers reconnect with growing pauses.
    await controllers.kill();
    controllers = await startControllerManager(cleanup, server);
  });

  test('one command brings a deleted namespace back from the backup, and it stays', async () => {
    await defineResource('Cart', 'Namespaced');
    await defineResource('Service', 'Namespaced');
    const shop = await newNamespace('shop');
    const apps = '/apis/apps/v1/namespaces/shop';
    const carts = '/apis/example.com/v1/namespaces/shop/carts';
    const type = { apiVersion: 'example.com/v1', kind: 'Cart' };
    const ownedBy = ({ apiVersion, kind, metadata: { name, uid } }: KubernetesObject) => ({
      ownerReferences: [{ apiVersion, kind, name, uid }],
    });
    // As in Knative, the chain of owners has a Service of each API group.
    const services = '/apis/example.com/v1/namespaces/shop/services';
    const top = await client.create(services, {
      ...type,
      kind: 'Service',
      metadata: { name: 'a' },
    });
    const cart = await client.create(carts, {
      ...type,
      metadata: { name: 'a', ...ownedBy(top) },
      size: 7,
    });
    const service = await client.create(`${shop}/services`, {
      metadata: { name: 'a', ...ownedBy(cart) },
      spec: { type: 'NodePort', ports: [{ port: 80 }] },
    });
    const data = { password: 'c2VjcmV0' };
    await client.create(`${shop}/secrets`, { metadata: { name: 'db', ...ownedBy(cart) }, data });
    await client.create(`${apps}/deployments`, {
      ...deployment('till', 2),
      metadata: { name: 'till', ...ownedBy(service) },
    });
    await eventually('two pods', async () => (await namesAt(`${shop}/pods`)).length === 2);
    const kinds = [
      services,
      carts,
      `${shop}/services`,
      `${apps}/deployments`,
      `${apps}/replicasets`,
      `${shop}/pods`,
      `${shop}/secrets`,
    ];
    const uids = async () => {
      const lists = await Promise.all(kinds.map((path) => client.get<List>(path)));
      return lists.flatMap(({ items }) => items.map(({ metadata }) => metadata.uid));
    };
    const before = await uids();
    const maps = `${await newNamespace('shop-other')}/configmaps`;
    const then = (await client.create(maps, { metadata: { name: 'a' } })).metadata.resourceVersion;

    await client.call('DELETE', shop);
    await eventually('its end', async () => (await client.send('GET', shop)).status === 404);
    assert.deepEqual(await uids(), []);
    const later = await client.call('PATCH', `${maps}/a`, { data: { changed: 'later' } });
    succeeded(await store.etcdctl(['compaction', later.metadata.resourceVersion]));
    await untilSaved(backupUrl, Number(then));
    const undo = [
      'undo',
      '--kubernetes-namespace=shop',
      '--prefix=/kubernetes.io',
      `--rev=${then}`,
      '--yes',
    ];
    assert.match((await store.kvorum(undo)).stderr, /has been compacted/);
    assert.match(
      succeeded(await store.kvorum([...undo, `--from=${backupUrl}`])),
      /warning: 1 key with a node port.*Done: (\d+) of \1 keys/s,
    );

    // The garbage collector and the controller of namespaces have each done later work.
    const missing = { apiVersion: 'v1', kind: 'ConfigMap', name: 'missing', uid: 'missing' };
    await client.create(`${shop}/secrets`, {
      metadata: { name: 'orphan', ownerReferences: [missing] },
    });
    const passing = await newNamespace('passing');
    await client.call('DELETE', passing);
    for (const path of [`${shop}/secrets/orphan`, passing]) {
      await eventually(
        `the end of ${path}`,
        async () => (await client.send('GET', path)).status === 404,
      );
    }
    assert.deepEqual(await uids(), before);
    assert.deepEqual((await client.get<{ data: unknown }>(`${shop}/secrets/db`)).data, data);
    assert.equal((await client.get<{ size: number }>(`${carts}/a`)).size, 7);
    assert.deepEqual(await client.get(`${maps}/a`), later);
    await client.call('PATCH', `${apps}/deployments/till`, { spec: { replicas: 3 } });
    await eventually('a third pod', async () => (await namesAt(`${shop}/pods`)).length === 3);
  });

  test('watches get every write once and in order while each member is killed as leader', {
    skip: UNLESS_FULL,
  }, async (t) => {
    const namespace = await newNamespace('watched');
    const paths = [`${namespace}/secrets`, `${namespace}/configmaps`];
    const watches = [];
    for (const path of paths) {
      const { metadata } = await client.get<List>(path);
      watches.push(await client.watch(t, path, metadata.resourceVersion));
    }
    const written: string[] = [];
    const write = async (prefix: string): Promise<void> => {
      for (const name of numbered(prefix, 10)) {
        for (const path of paths) await createSurely(path, { metadata: { name } });
        written.push(name);
      }
    };
    // A watch is served by one member, which the test cannot choose.
    for (const member of store.members) {
      await store.makeLeader(member);
      await write(`${member.name}-leads`);
      await Promise.all([write(`${member.name}-dies`), member.kill()]);
      await member.start();
    }
    await write('last');
    for (const watch of watches) {
      const seen = () => watch.events.map(({ type, object }) => `${type} ${object.metadata.name}`);
      await eventually(
        'the last event',
        () => !watch.isOpen || seen().includes(`ADDED ${written.at(-1)}`),
      );
      assert.deepEqual(
        seen().filter((event) => event !== 'ADDED kube-root-ca.crt'),
        written.map((name) => `ADDED ${name}`),
      );
    }
  });

  test('all pages of a list show the moment of the first one', async () => {
    const secrets = `${await newNamespace('paged')}/secrets`;
    const names = numbered('secret', 100);
    for (const name of names) await client.create(secrets, { metadata: { name } });
    let page = await client.get<List>(`${secrets}?limit=30`);
    const pages = [page];
    await client.call('DELETE', `${secrets}/secret-050`);
    await client.create(secrets, { metadata: { name: 'secret-070-late' } });
    while (page.metadata.continue !== undefined) {
      page = await client.get<List>(`${secrets}?limit=30&continue=${page.metadata.continue}`);
      pages.push(page);
    }
    assert.deepEqual(namesOf(pages.flatMap(({ items }) => items)), names);
    const remaining = pages.map(({ metadata }) => metadata.remainingItemCount);
    assert.deepEqual(remaining, [70, 40, 10, undefined]);
  });

  test('after a restore, the running API server and controllers go on from the snapshot', async (t) => {
    const maps = `${await newNamespace('restored')}/configmaps`;
    const saved = await client.create(maps, { metadata: { name: 'saved' } });
    const snapshotFile = join(temporaryDirectory(t), 'snapshot.db');
    succeeded(await store.etcdctl(['snapshot', 'save', snapshotFile]));
    await client.call('DELETE', `${maps}/saved`);
    const lost = await client.create(maps, { metadata: { name: 'lost' } });

    await store.restore(snapshotFile);
    await untilCached([maps, DEPLOYMENTS, `${NAMESPACES}/default/pods`], RESTORE_BUMP);
    const cached = await namesAt(`${maps}?resourceVersion=0`);
    assert.deepEqual([cached.includes('saved'), cached.includes('lost')], [true, false]);
    assert.deepEqual(await client.get(`${maps}/saved`), saved);
    await createSurely(DEPLOYMENTS, deployment('again', 2));
    await untilPods('again', 2);
    const { metadata } = await client.get(`${DEPLOYMENTS}/again`);
    assert.ok(Number(metadata.resourceVersion) > Number(lost.metadata.resourceVersion));
  });

  test('the compaction of the API server ends old lists and watches, and keeps the objects', async (t) => {
    const secrets = `${await newNamespace('compacted')}/secrets`;
    const names = numbered('secret', 3);
    for (const name of names) await client.create(secrets, { metadata: { name } });
    const { metadata } = await client.get<List>(`${secrets}?limit=1`);
    const nextPage = `${secrets}?limit=1&continue=${metadata.continue}`;
    assert.deepEqual(await namesAt(nextPage), ['secret-001']);

    await server.kill();
    await server.start('--etcd-compaction-interval=1s');
    await eventually('a compaction', async () => {
      const { stderr } = await store.etcdctl([
        'get',
        'a',
        `--rev=${Number(metadata.resourceVersion) + 1}`,
      ]);
      return stderr.includes('required revision has been compacted');
    });
    assert.equal((await client.send('GET', nextPage)).status, 410);
    const watch = await client.watch(t, secrets, metadata.resourceVersion);
    await eventually('the end of the watch', () => !watch.isOpen);
    const events = watch.events.map(({ type, object }) => [type, object.code]);
    assert.deepEqual(events, [['ERROR', 410]]);
    assert.deepEqual(await namesAt(secrets), names);
  });
});
