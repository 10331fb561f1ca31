import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startStore } from '../cli/transfer/support.js';
import { requireProgram } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';
import { startApiServer } from './support/api-server.js';

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const CLAIMS = '/api/v1/namespaces/default/persistentvolumeclaims';
const VOLUMES = '/api/v1/persistentvolumes';
const PODS = '/api/v1/namespaces/default/pods';
const NAME = 'widgets.example.com';

const accessModes = ['ReadWriteOnce'];
const schema = { openAPIV3Schema: { type: 'object' } };
const SPECS = {
  [DEFINITIONS]: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { plural: 'widgets', kind: 'Widget' },
    versions: [{ name: 'v1', served: true, storage: true, schema }],
  },
  [CLAIMS]: { accessModes, resources: { requests: { storage: '1Gi' } } },
  [VOLUMES]: { accessModes, capacity: { storage: '1Gi' }, hostPath: { path: '/data' } },
  [PODS]: { nodeName: 'node', containers: [{ name: 'web', image: 'web' }] },
};

test('the lines of history bring back what an API server has deleted in steps', async (t) => {
  if (requireProgram(t, 'kube-apiserver') === undefined) return;
  const store = await startStore(t);
  const { client } = await startApiServer(t, {
    etcdServers: [store.member.clientUrl],
    flags: ['--disable-admission-plugins=ServiceAccount'],
  });
  const uids = new Map<string, string>();
  for (const [all, spec] of Object.entries(SPECS)) {
    const one = `${all}/${NAME}`;
    uids.set(one, (await client.create(all, { metadata: { name: NAME }, spec })).metadata.uid);
    await client.call('DELETE', one);
    // What the kubelet and the controllers would do.
    if (all === PODS) await client.call('DELETE', `${one}?gracePeriodSeconds=0`);
    else if (all !== DEFINITIONS)
      await client.call('PATCH', one, { metadata: { finalizers: null } });
    await waitUntil(`${one} to go`, async () => (await client.send('GET', one)).status === 404);
  }

  const history = await store.kvorum('history --prefix=/registry/ --limit=0');
  const rows = [...history.matchAll(/deleted: \S+\/widgets\.example\.com.*\n.* (undo .*)/g)];
  await Promise.all(rows.map(([, line]) => store.kvorum(`${line} --yes`)));
  for (const [one, uid] of uids) {
    const { metadata } = await client.get(one);
    assert.deepEqual([metadata.uid, 'deletionTimestamp' in metadata], [uid, false], one);
  }
});
