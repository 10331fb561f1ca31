/** Undo beside real volume controllers and the garbage collector. The tests play the provisioner. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type Store, startStore } from '../cli/transfer/support.js';
import { CleanupList } from '../support/cleanup.js';
import { startApiServer, startControllerManager } from './support/api-server.js';
import type { KubernetesClient } from './support/client.js';
import { type Item, NODE, podSpec, Shop } from './support/shop.js';

const CLAIMS = 'persistentvolumeclaims';
const CLAIM = 'data-db-0';
const VOLUMES = '/api/v1/persistentvolumes';
const [accessModes, size] = [['ReadWriteOnce'], { storage: '1Mi' }];
const claimSpec = { accessModes, resources: { requests: size } };

const cleanup = new CleanupList();
let store: Store;
let client: KubernetesClient;

async function openShop(name: string): Promise<Shop> {
  const shop = new Shop(client, name, 'statefulsets');
  await client.create('/api/v1/namespaces', { metadata: { name } });
  await shop.until('an account', async () => (await shop.list('serviceaccounts')).length > 0);
  return shop;
}

const claimOf = async (shop: Shop, name = CLAIM) =>
  (await shop.list(`${CLAIMS}?fieldSelector=metadata.name=${name}`))[0];
const phaseOf = async (volume: string) =>
  (await client.call<Item>('GET', `${VOLUMES}/${volume}`)).status.phase;

/** Binds a new volume to a claim, and returns its name. */
async function provision(shop: Shop, name = CLAIM): Promise<string> {
  await shop.until('a claim', async () => (await claimOf(shop, name)) !== undefined);
  const uid = (await claimOf(shop, name))?.metadata.uid;
  const volume = `${shop.name}-${uid}`;
  await client.create(VOLUMES, {
    metadata: { name: volume, annotations: { 'pv.kubernetes.io/provisioned-by': 'example.com' } },
    spec: {
      accessModes,
      capacity: size,
      persistentVolumeReclaimPolicy: 'Delete',
      csi: { driver: 'example.com', volumeHandle: volume },
      claimRef: { namespace: shop.name, name, uid },
    },
  });
  await shop.until('a binding', async () => (await claimOf(shop, name))?.status.phase === 'Bound');
  return volume;
}

async function reclaim(shop: Shop, volume: string): Promise<void> {
  await shop.until('its release', async () => (await phaseOf(volume)) === 'Released');
  await client.call('DELETE', `${VOLUMES}/${volume}`);
  const isGone = async () => (await client.send('GET', `${VOLUMES}/${volume}`)).status === 404;
  await shop.until('its end', isGone);
}

async function claim(shop: Shop): Promise<string> {
  await shop.call('POST', CLAIMS, { metadata: { name: CLAIM }, spec: claimSpec });
  return provision(shop);
}

async function install(shop: Shop, app = 'db'): Promise<string> {
  await shop.call('POST', 'statefulsets', {
    metadata: { name: 'db' },
    spec: {
      selector: { matchLabels: { app } },
      template: { metadata: { labels: { app } }, spec: podSpec('db') },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec }],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Delete' },
    },
  });
  const volume = await provision(shop);
  await shop.until('an owner', async () => !!(await claimOf(shop))?.metadata.ownerReferences);
  return volume;
}

/** Runs a command, and checks that the volume and its claim have not been touched, by it or by controllers. */
async function spares(shop: Shop, volume: string, line: string, input = ''): Promise<string> {
  const state = async () => [
    await phaseOf(volume),
    ...[...(await shop.list(CLAIMS)), ...(await shop.list('statefulsets'))].map(
      ({ metadata, spec, status }) => [
        metadata.uid,
        'deletionTimestamp' in metadata,
        spec.replicas ?? status.phase,
      ],
    ),
  ];
  const before = await state();
  const output = await store.kvorum(`${line} --yes`, input);
  assert.deepEqual(await state(), before, output);
  assert.equal(before[0], 'Bound');
  return output;
}

const undoOf = (shop: Shop, revision: number) =>
  `undo --kubernetes-namespace=${shop.name} --rev=${revision}`;

describe('undo deletes no volume in use', { concurrency: 4 }, () => {
  before(async () => {
    store = await startStore(cleanup);
    const server = await startApiServer(cleanup, { etcdServers: [store.member.clientUrl] });
    client = server.client;
    await client.create('/api/v1/nodes', { metadata: { name: NODE } });
    await startControllerManager(
      cleanup,
      server,
      '--controllers=*,-nodelifecycle',
      '--kube-api-qps=500',
      '--pvclaimbinder-sync-period=1s',
    );
  });
  after(() => cleanup.run());

  test('of a recreated claim, until its key is named', async () => {
    const shop = await openShop('claim');
    const first = await claim(shop);
    const good = await store.revision();
    const file = await store.kvorum('export --kubernetes-namespace=claim');
    await shop.call('DELETE', `${CLAIMS}/${CLAIM}`);
    await reclaim(shop, first);
    const volume = await claim(shop);

    await spares(shop, volume, 'import -', file);
    const output = await spares(shop, volume, undoOf(shop, good));
    const [, key] = /1 key left alone, .*\n {2}(\S+)/.exec(output) ?? [];
    const named = `undo ${key} --rev=${good}`;
    assert.match(await store.kvorum(named), /warning: .*may delete its storage/);
    await store.kvorum(`${named} --yes`);
    await shop.until('its release', async () => (await phaseOf(volume)) === 'Released');
  });

  for (const app of ['db', 'other']) {
    test(`of a StatefulSet that was recreated with the selector ${app}`, async () => {
      const shop = await openShop(`set-${app}`);
      const first = await install(shop);
      const good = await store.revision();
      await shop.call('DELETE', 'statefulsets/db');
      await reclaim(shop, first);
      await spares(shop, await install(shop, app), undoOf(shop, good));
    });
  }

  test('of a newer StatefulSet', async () => {
    const shop = await openShop('newer');
    const good = await store.revision();
    const volume = await install(shop);
    for (const keys of ['statefulsets/newer/', 'persistentvolumes/newer-', 'namespaces/newer'])
      await spares(shop, volume, `undo --prefix=/registry/${keys} --rev=1 --delete-newer`);
    await spares(shop, volume, `${undoOf(shop, good)} --delete-newer`);
    await spares(shop, volume, `${undoOf(shop, good)} --until=${await store.revision()}`);
    await client.call('GET', '/api/v1/namespaces/newer');
  });

  test('of a StatefulSet that has grown', async () => {
    const shop = await openShop('grown');
    await install(shop);
    const good = await store.revision();
    await shop.call('PATCH', 'statefulsets/db', { spec: { replicas: 2 } });
    const volume = await provision(shop, 'data-db-1');
    await shop.until('its pod', async () => (await shop.list('pods')).length === 2);
    await spares(shop, volume, undoOf(shop, good));
    await shop.call('DELETE', 'statefulsets/db?propagationPolicy=Orphan');
    await shop.until('its end', async () => (await shop.list('statefulsets')).length === 0);
    await spares(shop, volume, undoOf(shop, good));
  });

  test('of a claim whose old owner does not come back', async () => {
    const shop = await openShop('orphan');
    const volume = await install(shop);
    const good = await store.revision();
    await shop.call('DELETE', 'statefulsets/db?propagationPolicy=Orphan');
    await shop.until('its end', async () => (await shop.list('statefulsets')).length === 0);
    await spares(shop, volume, `undo --prefix=/registry/${CLAIMS}/orphan/ --rev=${good}`);
  });

  test('that was retained, and is bound to another claim', async () => {
    const shop = await openShop('retained');
    const volume = await claim(shop);
    const good = await store.revision();
    const patch = (spec: object) => client.call('PATCH', `${VOLUMES}/${volume}`, { spec });
    await patch({ persistentVolumeReclaimPolicy: 'Retain' });
    await shop.call('DELETE', `${CLAIMS}/${CLAIM}`);
    await shop.until('its release', async () => (await phaseOf(volume)) === 'Released');
    const undo = `undo --prefix=/registry/persistentvolumes/retained- --rev=${good}`;
    assert.doesNotMatch(await store.kvorum(undo), /to replace/);

    await patch({ claimRef: { uid: null } });
    await shop.call('POST', CLAIMS, { metadata: { name: CLAIM }, spec: claimSpec });
    await shop.until('a binding', async () => (await claimOf(shop))?.status.phase === 'Bound');
    await spares(shop, volume, undo);
  });

  test('of a namespace that was installed again', async () => {
    const shop = await openShop('again');
    const first = await install(shop);
    await shop.call('POST', 'configmaps', { metadata: { name: 'lost' } });
    const good = await store.revision();
    const path = '/api/v1/namespaces/again';
    const marked = (await client.call<Item>('DELETE', path)).metadata.resourceVersion;
    await reclaim(shop, first);
    await shop.until('its end', async () => (await client.send('GET', path)).status === 404);
    const volume = await install(await openShop('again'));

    await spares(shop, volume, `undo --prefix=/registry/namespaces/again --rev=${marked}`);
    await spares(shop, volume, `${undoOf(shop, good)} --delete-newer`);
    await shop.call('GET', 'configmaps/lost');
    assert.equal((await client.call<Item>('GET', path)).status.phase, 'Active');
  });
});
