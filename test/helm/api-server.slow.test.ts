import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startApiServer } from '../kubernetes/support/api-server.js';
import { waitUntil } from '../support/wait.js';
import { CHART, EVERYTHING, helm, IMAGE, render, type StatefulSet } from './chart.js';

const NAMESPACE = '/api/v1/namespaces/default';
const STATEFUL_SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const MONITORS = '/apis/monitoring.coreos.com/v1/namespaces/default/servicemonitors';

const MONITOR_DEFINITION = {
  metadata: { name: 'servicemonitors.monitoring.coreos.com' },
  spec: {
    group: 'monitoring.coreos.com',
    scope: 'Namespaced',
    names: { plural: 'servicemonitors', kind: 'ServiceMonitor' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
        },
      },
    ],
  },
};

interface Monitor {
  readonly spec: {
    readonly selector: { readonly matchLabels: Record<string, string> };
    readonly endpoints: readonly { readonly port: string }[];
  };
}

interface Services {
  readonly items: readonly { readonly spec: { readonly ports: readonly { name: string }[] } }[];
}

test('a real API server', async (t) => {
  const { client, kubeconfigFile } = await startApiServer(t);
  await client.create(
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
    MONITOR_DEFINITION,
  );
  await waitUntil('monitors', async () => (await client.send('GET', MONITORS)).status === 200);
  // No controller runs a hook here.
  const install = (release: string, values: object) =>
    helm(
      t,
      ['upgrade', '--install', '--no-hooks', release, CHART],
      { ...IMAGE, ...values },
      kubeconfigFile,
    );
  const assertInstalls = async (release: string, values: object): Promise<void> => {
    const { exitCode, stderr } = await install(release, values);
    assert.deepEqual([exitCode, stderr], [0, '']);
  };

  await t.test('accepts the defaults, one member, and all values at once', async () => {
    await assertInstalls('plain', {});
    await assertInstalls('one', { members: 1 });
    await assertInstalls('db', EVERYTHING);
    const one = await client.get<StatefulSet>(`${STATEFUL_SETS}/one-kvorum`);
    assert.equal(one.spec.replicas, 1);
  });

  await t.test('has the service and port that the ServiceMonitor selects', async () => {
    const { selector, endpoints } = (await client.get<Monitor>(`${MONITORS}/db-kvorum`)).spec;
    const labels = Object.entries(selector.matchLabels).map((pair) => pair.join('='));
    const query = `labelSelector=${encodeURIComponent(labels.join())}`;
    const { items } = await client.get<Services>(`${NAMESPACE}/services?${query}`);
    const hasPort = items.map(({ spec }) =>
      spec.ports.some(({ name }) => name === endpoints[0]?.port),
    );
    assert.deepEqual(hasPort, [true]);
  });

  await t.test('admits the pods under the restricted security standard', async () => {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await client.call('PATCH', NAMESPACE, { metadata: { labels } });
    await client.create(`${NAMESPACE}/serviceaccounts`, { metadata: { name: 'default' } });
    const { spec } = (await render(t, { tls: EVERYTHING.tls })).statefulSet.spec.template;
    const data = { name: 'data', persistentVolumeClaim: { claimName: 'data-db-kvorum-0' } };
    const volumes = [...(spec.volumes ?? []), data];
    const pod = { metadata: { name: 'db-kvorum-0' }, spec: { ...spec, volumes } };
    const { status, body } = await client.send(
      'POST',
      `${NAMESPACE}/pods?fieldValidation=Strict`,
      pod,
    );
    assert.equal(status, 201, body);
    assert.equal(spec.containers[0].securityContext.readOnlyRootFilesystem, true);
  });

  await t.test('accepts an upgrade of the image and the backup', async () => {
    const backup = { url: 's3://backups/plain', credentialsSecretName: 's3' };
    await assertInstalls('plain', { image: { ...IMAGE.image, tag: '2' }, backup });
  });

  await t.test('refuses an update whose restarts would lose the quorum', async () => {
    /** Plays the controller and the kubelet; `+` is a pod that is ready. */
    const setPods = async (states: string): Promise<void> => {
      for (const [number, state] of [...states].entries()) {
        const name = `plain-kvorum-${number}`;
        const { spec } = (await client.get<StatefulSet>(`${STATEFUL_SETS}/plain-kvorum`)).spec
          .template;
        const volumes = [...(spec.volumes ?? []), { name: 'data', emptyDir: {} }];
        await client.send('POST', `${NAMESPACE}/pods`, {
          metadata: { name },
          spec: { ...spec, volumes },
        });
        const conditions = [{ type: 'Ready', status: state === '+' ? 'True' : 'False' }];
        await client.call('PATCH', `${NAMESPACE}/pods/${name}/status`, { status: { conditions } });
      }
    };
    const update = (count: number) => ({ podAnnotations: { update: `${count}` } });
    await setPods('-++');
    const { stderr } = await install('plain', update(1));
    assert.match(stderr, /plain-kvorum-2 would restart while plain-kvorum-0 is not ready/);
    const [, advice = ''] = /`(--set [^`]*)`/.exec(stderr) ?? [];
    const words = ['upgrade', '--no-hooks', 'plain', CHART];
    const allowed = await helm(
      t,
      [...words, ...advice.split(' ')],
      { ...IMAGE, ...update(1) },
      kubeconfigFile,
    );
    assert.equal(allowed.exitCode, 0, allowed.stderr);
    const next = await helm(t, [...words, '--reuse-values'], update(2), kubeconfigFile);
    assert.match(next.stderr, /would lose the quorum/);
    await assertInstalls('plain', { ...update(1), service: { annotations: { restarts: 'none' } } });
    // The broken pod comes first; the quorum is lost already; all are ready.
    for (const [count, states] of ['++-', '--+', '+++'].entries()) {
      await setPods(states);
      await assertInstalls('plain', update(2 + count));
    }
  });

  await t.test('changes only the replicas with the size', async () => {
    const specOf = async () => (await client.get<StatefulSet>(`${STATEFUL_SETS}/one-kvorum`)).spec;
    const before = await specOf();
    await assertInstalls('one', { members: 5 });
    assert.deepEqual(await specOf(), { ...before, replicas: 5 });
  });

  await t.test('keeps the first members, their port, storage and TLS', async () => {
    assert.match((await install('one', { initialMembers: 3 })).stderr, /initialMembers must be 1/);
    assert.match((await install('plain', { ports: { peer: 2390 } })).stderr, /cannot be changed/);
    assert.match(
      (await install('plain', { storage: { enabled: false } })).stderr,
      /cannot be changed/,
    );
    const { stderr } = await install('plain', { tls: { secretName: 'tls' } });
    assert.match(stderr, /TLS between members cannot be turned on or off/);
    // As tools do that only render a chart, and so get no error from it.
    const { statefulSet } = await render(t, { ...EVERYTHING, members: 1 });
    const { status } = await client.send('PUT', `${STATEFUL_SETS}/db-kvorum`, statefulSet);
    assert.equal(status, 422);
  });

  await t.test('refuses a first password for a cluster that serves already', async () => {
    const auth = { rootPasswordSecretName: 'root' };
    for (const release of ['open', 'unstarted']) await assertInstalls(release, {});
    await assertInstalls('unstarted', { auth });
    const path = `${STATEFUL_SETS}/open-kvorum`;
    await client.call('PATCH', `${path}/status`, { status: { replicas: 3, readyReplicas: 3 } });
    const { stderr } = await install('open', { auth });
    assert.match(stderr, /enables authentication only in a new cluster/);
    const [, name = '', value] = / annotate statefulset open-kvorum (\S+)=(\w+)/.exec(stderr) ?? [];
    await client.call('PATCH', path, { metadata: { annotations: { [name]: value } } });
    await assertInstalls('open', { auth });
    await client.call('PATCH', path, { metadata: { annotations: { [name]: null } } });
    await assertInstalls('open', { auth, members: 5 });
  });

  await t.test('keeps them also if only the claims of a release are left', async () => {
    await client.create(`${NAMESPACE}/persistentvolumeclaims`, {
      metadata: { name: 'data-gone-kvorum-2', labels: { 'kvorum/members': '3' } },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    assert.match((await install('gone', { members: 1 })).stderr, /cannot be changed from 3 to 1/);
    await assertInstalls('gone', { members: 3 });
  });
});
