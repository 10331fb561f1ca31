/** Undos under a real API server and its controllers, which are never restarted. Each is followed by a rollout and a scaling. */
import assert from 'node:assert/strict';
import { after, before, describe, mock, test } from 'node:test';
import { Cluster } from '../../src/cli/transfer/cluster.js';
import type { TxnRequest } from '../../src/proto/generated/etcdserverpb.js';
import { type Store, startStore } from '../cli/transfer/support.js';
import { CleanupList } from '../support/cleanup.js';
import { UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import { startApiServer, startControllerManager } from './support/api-server.js';
import type { KubernetesClient } from './support/client.js';
import { NODE, podSpec, Shop } from './support/shop.js';

const ORPHAN =
  /^\/registry\/(?:replicasets|controllerrevisions|pods|persistentvolumeclaims)\/(\w+)/;

const cleanup = new CleanupList();
let store: Store;
let client: KubernetesClient;

async function succeeds(line: string, input = ''): Promise<string> {
  const output = await store.kvorum(`${line} --yes`, input);
  assert.match(output, /Done: (\d+) of \1 key/);
  assert.doesNotMatch(output, /changed meanwhile/);
  return output;
}

const undo = (shop: Shop, revision: number, ...flags: string[]) =>
  succeeds(
    ['undo', `--kubernetes-namespace=${shop.name}`, `--rev=${revision}`, ...flags].join(' '),
  );

async function remove(shop: Shop): Promise<void> {
  await shop.call('DELETE', `${shop.workload}/web`);
  await shop.untilServing('nothing', 0);
}

async function orphan(shop: Shop, workload = shop.workload, name = 'web'): Promise<void> {
  await shop.call('DELETE', `${workload}/${name}?propagationPolicy=Orphan`);
  await shop.until('its end', async () => (await shop.list(workload)).length === 0);
}

/** In these namespaces, the write of an orphan waits until its controller has written it. */
const lateNamespaces = new Set<string>();

function delayLateWrites(): void {
  const { call } = Cluster.prototype;
  mock.method(
    Cluster.prototype,
    'call',
    async function (this: Cluster, method: never, request: Partial<TxnRequest>) {
      const [{ key = '', modRevision = 0 } = {}] = request.compare ?? [];
      if (lateNamespaces.has(ORPHAN.exec(`${key}`)?.[1] ?? '')) {
        await waitUntil(
          `the adoption of ${key}`,
          async () => (await store.client.range(`${key}`)).kvs[0]?.modRevision !== modRevision,
        );
      }
      return call.call(this, method, request);
    },
  );
}

async function undoAfterAdoption(shop: Shop, good: number): Promise<void> {
  lateNamespaces.add(shop.name);
  const since = await store.revision();
  assert.match(await undo(shop, good), /to replace/);
  // As after an interruption.
  const again = `undo --kubernetes-namespace=${shop.name} --rev=${good} --unchanged-since=${since}`;
  assert.doesNotMatch(await store.kvorum(again), /changed meanwhile/);
}

/** Makes a mistake after the revision `good`, and undoes it. */
type Mistake = (shop: Shop, good: number) => Promise<unknown>;

const OF_EACH_WORKLOAD: Record<string, Mistake> = {
  async 'a rollout'(shop, good) {
    await shop.change('bad', 3);
    const generation = async () =>
      (await shop.call('GET', `${shop.workload}/web`)).metadata.generation;
    const bad = await generation();
    assert.match(
      await undo(shop, good, '--delete-newer'),
      /kept as Kubernetes' controllers have them/,
    );
    assert.ok((await generation()) > bad);
    const again = `undo --kubernetes-namespace=${shop.name} --rev=${good}`;
    assert.doesNotMatch(await store.kvorum(again), new RegExp(`${shop.workload}/${shop.name}`));
  },
  async 'one revision, after which the controller has reported'(shop) {
    const revision = await shop.change('bad', 3);
    await succeeds(`undo --prefix=/registry/ --rev=${revision - 1} --until=${revision}`);
  },
  async 'a deletion'(shop, good) {
    const uid = async () => (await shop.call('GET', `${shop.workload}/web`)).metadata.uid;
    const before = await uid();
    await remove(shop);
    await undo(shop, good);
    assert.equal(await uid(), before);
  },
  async 'a deletion and a new one of that name'(shop) {
    const owner = async () => {
      const { apiVersion, kind, metadata } = await shop.call('GET', `${shop.workload}/web`);
      return { apiVersion, kind, name: 'web', uid: metadata.uid };
    };
    await shop.call('POST', 'secrets', {
      metadata: { name: 'a', ownerReferences: [await owner()] },
    });
    const good = await store.revision();
    await remove(shop);
    await shop.until('its end', async () => (await shop.list('secrets')).length === 0);
    await shop.deploy('bad');
    await undo(shop, good);
    assert.deepEqual((await shop.call('GET', 'secrets/a')).metadata.ownerReferences, [
      await owner(),
    ]);
  },
  async 'a deletion that left orphans'(shop, good) {
    await orphan(shop);
    await undo(shop, good);
  },
  async 'a deletion that left orphans, which their controller adopts first'(shop, good) {
    await orphan(shop);
    await undoAfterAdoption(shop, good);
  },
};

const OTHERS: Record<string, Mistake> = {
  async "a Service's selector"(shop, good) {
    await shop.call('PATCH', 'services/web', { spec: { selector: { app: 'other' } } });
    await shop.until('no address', async () => !(await shop.call('GET', 'endpoints/web')).subsets);
    await undo(shop, good);
  },
  async 'a deleted Service'(shop, good) {
    await shop.call('DELETE', 'services/web');
    await shop.until('no slice', async () => (await shop.list('endpointslices')).length === 0);
    await undo(shop, good);
  },
  async 'a deletion that left a claim, which its controller adopts first'(shop) {
    const labels = { app: 'db' };
    const [accessModes, size] = [['ReadWriteOnce'], { storage: '1Mi' }];
    await client.create('/api/v1/persistentvolumes', {
      metadata: { name: shop.name },
      spec: { accessModes, capacity: size, hostPath: { path: '/data' } },
    });
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: podSpec('db') },
      volumeClaimTemplates: [
        { metadata: { name: 'data' }, spec: { accessModes, resources: { requests: size } } },
      ],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
    };
    const { metadata } = await shop.call('POST', 'statefulsets', {
      metadata: { name: 'db' },
      spec,
    });
    const isOwned = async () => {
      const [claim] = await shop.list('persistentvolumeclaims');
      const isBound = claim?.status.phase === 'Bound';
      return isBound && claim.metadata.ownerReferences?.[0]?.uid === metadata.uid;
    };
    await shop.until('its claim', isOwned);
    const running = 'pods?labelSelector=app=db&fieldSelector=status.phase=Running';
    await shop.until('its pod', async () => (await shop.list(running)).length === 1);
    const good = await store.revision();
    await orphan(shop, 'statefulsets', 'db');
    await undoAfterAdoption(shop, good);
    assert.ok(await isOwned());
  },
  async 'a deletion, with the record of an earlier rollout'(shop) {
    for (const image of ['earlier', 'good']) await shop.change(image, 2);
    const earlier = (await shop.list('replicasets')).find(({ spec }) => spec.replicas === 0);
    const good = await store.revision();
    await remove(shop);
    await shop.until('its end', async () => (await shop.list('replicasets')).length === 0);
    await undo(shop, good);
    assert.equal(
      (await shop.call('GET', `replicasets/${earlier?.metadata.name}`)).metadata.uid,
      earlier?.metadata.uid,
    );
  },
  async 'a slice that is named'(shop, good) {
    const [slice] = await shop.list('endpointslices');
    await shop.change('bad', 3);
    await undo(shop, good);
    await shop.untilServing('good', 2);
    await succeeds(
      `undo /registry/endpointslices/${shop.name}/${slice?.metadata.name} --rev=${good}`,
    );
  },
  async 'a rollout, by an import'(shop) {
    const file = await store.kvorum(`export --kubernetes-namespace=${shop.name}`);
    await shop.change('bad', 3);
    await store.kvorum('import - --yes', file);
  },
  async 'a label of a Job that has finished since, beside a Lease with a new holder'(shop) {
    const metadata = { name: 'a', labels: { is: 'good' } };
    await shop.call('POST', 'leases', { metadata, spec: { holderIdentity: 'old' } });
    const template = { spec: { ...podSpec('once'), restartPolicy: 'Never' } };
    await shop.call('POST', 'jobs', { metadata, spec: { template } });
    const good = await store.revision();
    await shop.until(
      'its end',
      async () => !!(await shop.call('GET', 'jobs/a')).status.completionTime,
    );
    const { status } = await shop.call('PATCH', 'jobs/a', { metadata: { labels: { is: 'bad' } } });
    await shop.call('PATCH', 'leases/a', { spec: { holderIdentity: 'new' } });
    await undo(shop, good);
    assert.deepEqual((await shop.list('jobs?labelSelector=is=good'))[0]?.status, status);
    assert.equal((await shop.list('pods?labelSelector=job-name=a')).length, 1);
    assert.equal((await shop.call('GET', 'leases/a')).spec.holderIdentity, 'new');
  },
  async 'a new Event, which recurs meanwhile like an old one'(shop) {
    const involvedObject = { kind: 'Service', namespace: shop.name, name: 'web' };
    const report = (name: string) =>
      shop.call('POST', 'events', { metadata: { name }, involvedObject, count: 1 });
    const recur = (name: string, count: number) =>
      shop.call('PATCH', `events/${name}`, {
        count,
        lastTimestamp: `2026-01-0${count}T00:00:00Z`,
        series: { count, lastObservedTime: `2026-01-0${count}T00:00:00.000000Z` },
      });
    const good = Number((await report('old')).metadata.resourceVersion);
    await report('new');
    const since = (await recur('old', 2)).metadata.resourceVersion;
    for (const name of ['old', 'new']) {
      await recur(name, 3);
      const line = `undo /registry/events/${shop.name}/${name} --rev=${good} --delete-newer --yes`;
      assert.doesNotMatch(await store.kvorum(`${line} --unchanged-since=${since}`), /meanwhile/);
    }
    assert.equal((await shop.call<{ count: number }>('GET', 'events/old')).count, 3);
    assert.deepEqual(await shop.list('events?fieldSelector=metadata.name=new'), []);
  },
  async 'a pod, a slice and Endpoints that people wrote'(shop) {
    const metadata = { name: 'own', labels: { is: 'good' } };
    const objects = {
      pods: { spec: podSpec('own') },
      endpoints: { subsets: [{ addresses: [{ ip: '10.2.0.1' }] }] },
      endpointslices: { addressType: 'IPv4', endpoints: [{ addresses: ['10.2.0.1'] }] },
    };
    for (const [resource, fields] of Object.entries(objects))
      await shop.call('POST', resource, { metadata, ...fields });
    const good = await store.revision();
    const resources = Object.keys(objects);
    for (const change of [{ metadata: { labels: { is: 'bad' } } }, undefined]) {
      for (const resource of resources)
        await shop.call(change ? 'PATCH' : 'DELETE', `${resource}/own`, change);
      await undo(shop, good);
      for (const resource of resources)
        assert.equal((await shop.list(`${resource}?labelSelector=is=good`)).length, 1, resource);
    }
  },
  async 'custom resources, whose status stays only if an operator reports it'(shop) {
    const state = (is: string) => ({ spec: { is }, status: { is } });
    for (const [kind, hasOperator] of Object.entries({ Cart: false, Till: true })) {
      const plural = `${kind.toLowerCase()}s`;
      const schema = {
        openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
      };
      const version = {
        name: 'v1',
        served: true,
        storage: true,
        schema,
        subresources: hasOperator ? { status: {} } : {},
      };
      await client.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
        metadata: { name: `${plural}.example.com` },
        spec: {
          group: 'example.com',
          scope: 'Namespaced',
          names: { plural, kind },
          versions: [version],
        },
      });
      await shop.until(
        plural,
        async () => (await client.send('GET', `/apis/example.com/v1/${plural}`)).status === 200,
      );
      await shop.call('POST', plural, {
        apiVersion: 'example.com/v1',
        kind,
        metadata: { name: 'a' },
      });
      const set = async (is: string) => {
        if (hasOperator) await shop.call('PATCH', `${plural}/a/status`, state(is));
        return (await shop.call('PATCH', `${plural}/a`, state(is))).metadata;
      };
      const [good, bad] = [await set('good'), await set('bad')];
      await undo(shop, Number(good.resourceVersion));
      const { spec, status, metadata } = await shop.call('GET', `${plural}/a`);
      assert.deepEqual(
        [spec, status, metadata.generation],
        [{ is: 'good' }, { is: hasOperator ? 'bad' : 'good' }, bad.generation + 1],
      );
      await store.kvorum(
        `undo /registry/example.com/${plural}/${shop.name}/a --rev=${good.resourceVersion} --yes`,
      );
      assert.deepEqual((await shop.call('GET', `${plural}/a`)).status, { is: 'good' });
    }
  },
  async 'a namespace that is still terminating'(shop) {
    await shop.call('POST', 'configmaps', { metadata: { name: 'a', finalizers: ['a.io/holds'] } });
    const good = await store.revision();
    const path = `/api/v1/namespaces/${shop.name}`;
    await client.call('DELETE', path);
    await shop.until('its report', async () =>
      (await client.send('GET', path)).body.includes('a.io/holds'),
    );
    // As its note says, it is repeated if the namespace's controller was just deleting.
    const line = `undo --kubernetes-namespace=${shop.name} --rev=${good} --yes`;
    const { stdout, exitCode } = await store.run(line);
    assert.match(stdout, /may delete once more/);
    assert.equal(exitCode, stdout.includes('deleted again') ? 1 : 0, stdout);
    await store.kvorum(line);
  },
};

describe('the cluster follows a rollout and a scaling after the undo of', {
  concurrency: 4,
}, () => {
  before(async () => {
    delayLateWrites();
    store = await startStore(cleanup);
    const server = await startApiServer(cleanup, { etcdServers: [store.member.clientUrl] });
    client = server.client;
    await client.create('/api/v1/nodes', { metadata: { name: NODE } });
    // The node sends no heartbeats.
    await startControllerManager(
      cleanup,
      server,
      '--controllers=*,-nodelifecycle',
      '--kube-api-qps=500',
    );
  });
  after(() => cleanup.run());

  let shops = 0;
  for (const workload of ['deployments', 'statefulsets', 'daemonsets']) {
    const isFirst = workload === 'deployments';
    for (const [name, mistake] of Object.entries({ ...OF_EACH_WORKLOAD, ...(isFirst && OTHERS) })) {
      test(`${name} (${workload})`, { skip: !isFirst && UNLESS_FULL }, async () => {
        const shop = new Shop(client, `shop${++shops}`, workload);
        await shop.open();
        await mistake(shop, await store.revision());
        await shop.untilServing('good', 2);
        await shop.change('next', 2);
        await shop.change('next', 3);
      });
    }
  }
});
