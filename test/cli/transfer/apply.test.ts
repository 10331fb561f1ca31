import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { applyPlan } from '../../../src/cli/transfer/apply.js';
import { Cluster, PresentState } from '../../../src/cli/transfer/cluster.js';
import { Plan } from '../../../src/cli/transfer/plan.js';
import { FileSpool } from '../../../src/cli/transfer/spool.js';
import type { RangeRequest, TxnRequest } from '../../../src/proto/generated/etcdserverpb.js';
import { ManualClock } from '../../support/manual-clock.js';

type Values = Record<string, string>;

const ENCRYPTED = 'k8s:enc:aescbc:v1:key1:…';

/** A UID begins with the object's kind. */
function object(uid: string, ...owners: string[]): string {
  const kindOf = (uid: string) => uid.split('-')[0];
  const ownerReferences = owners.map((uid) => ({ kind: kindOf(uid), uid }));
  const metadata = { uid, ownerReferences };
  return JSON.stringify({ apiVersion: 'v1', kind: kindOf(uid), metadata });
}

const workload = (namespace: string): Values => ({
  [`/r/deployments/${namespace}/a`]: object(`Deployment-${namespace}`),
  [`/r/pods/${namespace}/a`]: object(`Pod-${namespace}`, `ReplicaSet-${namespace}`),
  [`/r/replicasets/${namespace}/a`]: object(`ReplicaSet-${namespace}`, `Deployment-${namespace}`),
});

const SHOP = { ...workload('shop'), '/r/namespaces/shop': object('Namespace-shop') };

/** Each write with its time, for a cluster that answers at once. */
async function writesOf(wanted: Values, present: Values = {}): Promise<string[]> {
  const clock = new ManualClock();
  const startMs = clock.nowMs();
  const writes: string[] = [];
  const entriesOf = (values: Values) =>
    Object.entries(values).map(([key, value]) => ({
      key: Buffer.from(key),
      value: Buffer.from(value),
      lease: 0n,
      modRevision: 1,
    }));
  async function unary(_method: unknown, request: RangeRequest | TxnRequest) {
    if ('key' in request)
      return { kvs: entriesOf(present).filter(({ key }) => key.equals(request.key)) };
    writes.push(`${clock.nowMs() - startMs} ms ${request.compare[0]?.key}`);
    return { succeeded: true };
  }
  const serverStream = (_method: unknown, _request: unknown) => Readable.from([]);
  const cluster = new Cluster(
    { unary, serverStream } as unknown as Cluster['connection'],
    1000,
    clock,
  );
  const options = { since: 1, endedLeases: 'skip' } as const;
  const plan = new Plan(new PresentState(cluster, 1), options, new FileSpool(''));
  await plan.addWanted(Readable.from(entriesOf(wanted)), () => {});
  const applied = applyPlan(plan, () => {});
  while (!(await Promise.race([applied, new Promise((resolve) => setImmediate(resolve))])))
    clock.advance(100);
  return writes;
}

test('in a deleted namespace, controllers get time to see each owner, encrypted or not', async () => {
  const keys = Object.keys(SHOP);
  for (const encrypted of [[], keys, ...keys.map((key) => [key])]) {
    const values = { ...SHOP, ...Object.fromEntries(encrypted.map((key) => [key, ENCRYPTED])) };
    assert.deepEqual(await writesOf(values), [
      '0 ms /r/deployments/shop/a',
      '1000 ms /r/replicasets/shop/a',
      '2000 ms /r/pods/shop/a',
      '3000 ms /r/namespaces/shop',
    ]);
  }
});

test('an EndpointSlice does not wait without its pods', async () => {
  for (const slice of [object('EndpointSlice-a', 'Service-a'), ENCRYPTED]) {
    const writes = await writesOf({ ...SHOP, '/r/endpointslices/shop/a': slice });
    assert.deepEqual(writes.slice(2), [
      '2000 ms /r/pods/shop/a',
      '3000 ms /r/endpointslices/shop/a',
      '4000 ms /r/namespaces/shop',
    ]);
  }
});

test('a namespace that may have been terminating gets time to count as active', async () => {
  const writes = await writesOf(SHOP, { '/r/namespaces/shop': ENCRYPTED });
  assert.deepEqual(writes.slice(0, 2), [
    '0 ms /r/namespaces/shop',
    '1000 ms /r/deployments/shop/a',
  ]);
});

test('in a namespace that exists, controllers get no time to make replacements', async () => {
  assert.deepEqual(await writesOf(SHOP, { '/r/namespaces/shop': object('Namespace-new') }), [
    '0 ms /r/namespaces/shop',
    '0 ms /r/deployments/shop/a',
    '0 ms /r/replicasets/shop/a',
    '0 ms /r/pods/shop/a',
  ]);
});

test('a deleted namespace delays no other keys', async () => {
  assert.deepEqual(await writesOf({ ...SHOP, ...workload('web'), '/text/shop/a': 'text' }), [
    '0 ms /r/deployments/web/a',
    '0 ms /text/shop/a',
    '0 ms /r/replicasets/web/a',
    '0 ms /r/pods/web/a',
    '1000 ms /r/deployments/shop/a',
    '2000 ms /r/replicasets/shop/a',
    '3000 ms /r/pods/shop/a',
    '4000 ms /r/namespaces/shop',
  ]);
});

test('the pauses of a very long chain of owners have a limit', async () => {
  const chain = Array.from({ length: 200 }, (_, at) => [
    `/r/jobs/shop/${at}`,
    object(`Job-${at}`, `Job-${at - 1}`),
  ]);
  const writes = await writesOf({ ...SHOP, ...Object.fromEntries(chain) });
  assert.equal(writes.at(-1), '16000 ms /r/jobs/shop/199');
});
