import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { objectOf, sideEffectsOf, WriteOrder } from '../../src/kubernetes/restore/index.js';
import fc from '../support/fast-check.js';
import { repositoryRoot } from '../support/repository.js';

const ENCRYPTED = 'k8s:enc:aescbc:v1:key1:…';

const object = (kind: string, metadata: object = {}, more: object = {}) =>
  JSON.stringify({ apiVersion: 'v1', kind, metadata, ...more });

const owned = (kind: string, uid: string, ...owners: string[]) =>
  object(kind, { uid, ownerReferences: owners.map((uid) => ({ kind: uid.split('-')[0], uid })) });

function writeOf(name: string, wanted: string | undefined, current?: string) {
  const key = Buffer.from(name);
  const read = (value?: string) =>
    value === undefined ? undefined : objectOf({ value: Buffer.from(value) });
  return { key, deletes: wanted === undefined, wanted: read(wanted), current: read(current) };
}

/** The keys of each stage. */
async function stagesOf(values: Record<string, string>): Promise<string[][]> {
  const order = new WriteOrder();
  const places = Object.entries(values).map(([key, value]) => ({
    key,
    ...order.placeOf(writeOf(key, value)),
  }));
  const stages = await order.stages(async function* () {
    yield* places;
  });
  return stages.map((stage) =>
    places.filter((one) => order.stageOf(one) === stage).map(({ key }) => key),
  );
}

test('every owner comes before what it owns, whatever their kinds and keys', async () => {
  const node = fc.record({
    kind: fc.constantFrom('Service', 'Route', 'Pod'),
    owners: fc.array(fc.nat(), { maxLength: 3 }),
    position: fc.nat(),
  });
  await fc.assert(
    fc.property(fc.array(node, { maxLength: 30 }), async (nodes) => {
      const objects = nodes.map((one, at) => ({
        ...one,
        uid: `${at}`,
        owners: at === 0 ? [] : one.owners.map((owner) => `${owner % at}`),
      }));
      const entries = objects
        .toSorted((a, b) => a.position - b.position)
        .map(({ kind, uid, owners }) => [`/any/${uid}`, owned(kind, uid, ...owners)]);
      const stages = await stagesOf(Object.fromEntries(entries));
      const stageOf = (uid: string) => stages.findIndex((keys) => keys.includes(`/any/${uid}`));
      assert.equal(stages.flat().length, nodes.length);
      for (const { uid, owners } of objects) {
        for (const owner of owners) assert.ok(stageOf(owner) < stageOf(uid));
      }
    }),
  );
});

test('a circle of owners, and a very long chain, are written too', async () => {
  const chain = Array.from({ length: 20_000 }, (_, at) => [
    `/${at}`,
    owned('A', `${at}`, `${(at + 1) % 20_000}`),
  ]);
  const stages = await stagesOf(Object.fromEntries(chain));
  assert.equal(stages.flat().length, 20_000);
  assert.ok(stages.length < 100);
});

test('a token follows its ServiceAccount, and a namespace precedes only what it owns', async () => {
  const annotations = { 'kubernetes.io/service-account.uid': 'account' };
  const stages = await stagesOf({
    role: owned('ClusterRole', 'role', 'shop'),
    namespace: owned('Namespace', 'shop'),
    token: object('Secret', { annotations }),
    account: owned('ServiceAccount', 'account'),
  });
  assert.deepEqual(stages, [['account'], ['token'], ['namespace'], ['role']]);
});

test('encrypted objects are ordered by their resource, below any prefix', async () => {
  for (const prefix of ['/registry', '/kubernetes.io', '/a/b']) {
    const values = {
      [`${prefix}/example.com/apps/shop/a`]: ENCRYPTED,
      [`${prefix}/deployments/shop/a`]: owned('Deployment', 'd', 'App-1'),
      [`${prefix}/replicasets/shop/a`]: ENCRYPTED,
      [`${prefix}/secrets/shop/a`]: ENCRYPTED,
      [`${prefix}/pods/shop/a`]: owned('Pod', 'p', 'ReplicaSet-1'),
      [`${prefix}/namespaces/shop`]: ENCRYPTED,
    };
    assert.deepEqual(
      await stagesOf(values),
      Object.keys(values).map((key) => [key]),
    );
  }
});

test('an object in CBOR has its owners and finalizers too', () => {
  const file = join(repositoryRoot, 'test/data/kubernetes/cbor-object.json');
  const { cbor, json } = JSON.parse(readFileSync(file, 'utf8'));
  const read = (value: Buffer) => objectOf({ value });
  assert.deepEqual(read(Buffer.from(cbor, 'base64')), read(Buffer.from(json)));
  assert.match(JSON.stringify(read(Buffer.from(json))), /example.com\/cleanup/);
});

test('a plan names what Kubernetes will not do for it', () => {
  const warningsOf = (wanted: string | undefined, current?: string) =>
    sideEffectsOf(writeOf('/k', wanted, current)).join();
  const service = (nodePort: number, port = 80) =>
    object('Service', {}, { spec: { ports: [{ port, nodePort }] } });
  const guarded = object('Service', { finalizers: ['cleanup'] });
  assert.match(warningsOf(service(30080)), /node port/);
  assert.match(warningsOf(service(30080), service(30081)), /node port/);
  assert.match(
    warningsOf(object('Service', {}, { spec: { clusterIP: '10.96.0.7' } })),
    /cluster IP/,
  );
  assert.match(warningsOf(undefined, guarded), /finalizers that will not run/);
  assert.match(warningsOf(object('Service'), guarded), /finalizers that will not run/);
  assert.match(warningsOf(ENCRYPTED, ENCRYPTED), /generation and status go back/);
  assert.match(warningsOf(undefined, ENCRYPTED), /may have finalizers/);
  assert.match(warningsOf(undefined, object('Namespace')), /objects are not deleted with it/);
  assert.match(warningsOf(object('PersistentVolumeClaim')), /does not come back/);
  assert.match(
    warningsOf(owned('Job', 'old'), owned('Job', 'new')),
    /another object of the same name/,
  );
  assert.match(
    warningsOf(object('Pod', { deletionTimestamp: '2026-12-17T09:30:00Z' })),
    /deletion had begun/,
  );
  const harmless = [
    warningsOf(service(30080), service(30080, 81)),
    warningsOf(service(30080).replace('"v1"', '"serving.knative.dev/v1"')),
    warningsOf(object('Service', {}, { spec: { clusterIP: 'None' } })),
    warningsOf(guarded, guarded),
    warningsOf('text', 'other'),
  ];
  assert.equal(harmless.join(''), '');
});
