/** What people do with the chart. `Cluster.step` has the checks that follow each step. */
import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { RunningCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { repositoryRoot } from '../../support/repository.js';
import { waitUntil } from '../../support/wait.js';
import { create } from './api.js';
import { logIn, PREFIX, ROOT, USER } from './clients.js';
import { Cluster, containerOf, STEP_TIMEOUT_MS } from './cluster.js';
import type { Namespace } from './namespace.js';
import { EARLIER_CHART, EARLIER_COMMIT, REAL_ETCD, REPOSITORY, TAG } from './options.js';

const CHART = join(repositoryRoot, 'deploy', 'helm');
const NAME = 'db-kvorum';
const UPGRADE = `helm upgrade db '${CHART}' --reuse-values`;
const AUTH = { rootPasswordSecretName: 'root', jwtSecretName: 'jwt' };
const ADD_USER = [
  `user add ${USER.name}:${USER.password}`,
  'role add writer',
  `role grant-permission writer --prefix readwrite ${PREFIX}`,
  `user grant-role ${USER.name} writer`,
];
const ENABLE_USERS = [
  ...ADD_USER,
  `user add root:${ROOT.password}`,
  'role add root',
  'user grant-role root root',
  'auth enable',
];

/** On a busy machine, a login can take longer than the two seconds that etcdctl allows. */
const asRoot = (name: string): string =>
  `kubectl exec ${name}-0 -- etcdctl --dial-timeout=30s --user root:${ROOT.password}`;
const script = (etcdctl: string, commands: readonly string[]): string =>
  commands.map((command) => `${etcdctl} ${command}`).join('\n');

async function commonValues(namespace: Namespace, name: string): Promise<object> {
  await namespace.addCertificate(name);
  return {
    image: { repository: REPOSITORY, tag: TAG },
    tls: { secretName: name },
    // Without a limit, nothing is ever OOMKilled. The small request lets all pods fit on two cores.
    resources: { requests: { cpu: '50m' }, limits: { memory: '256Mi' } },
  };
}

async function install(namespace: Namespace, values: object, chart = CHART): Promise<void> {
  const all = { ...(await commonValues(namespace, NAME)), ...values };
  await namespace.run(`helm install db '${chart}' -f -`, JSON.stringify(all));
}

function resize(namespace: Namespace, cluster: Cluster, members: number): Promise<void> {
  return cluster.step(`${cluster.members.length} → ${members}`, { members, keepsPods: true }, () =>
    namespace.run(`${UPGRADE} --set members=${members}`),
  );
}

async function installOneWithBackup(namespace: Namespace): Promise<Cluster> {
  const cluster = new Cluster(namespace, NAME);
  cluster.expectClosed();
  await cluster.step('install one member', { members: 1 }, async () => {
    await namespace.addClaim('backup');
    const backup = { url: 'file:///backup', claimName: 'backup' };
    const restore = { enabled: true, optional: true };
    await install(namespace, { members: 1, auth: AUTH, backup, restore });
    await cluster.untilReady(1);
    await namespace.run(script(asRoot(NAME), ADD_USER));
  });
  return cluster;
}

export async function upgrade(namespace: Namespace): Promise<void> {
  const cluster = new Cluster(namespace, NAME);
  await cluster.step(`install ${EARLIER_COMMIT}`, { members: 3 }, async () => {
    const image = { repository: REPOSITORY, tag: EARLIER_COMMIT };
    await install(namespace, { image }, EARLIER_CHART);
    await cluster.untilReady(3);
    await namespace.run(script(`kubectl exec ${NAME}-0 -- etcdctl`, ENABLE_USERS));
  });
  cluster.expectClosed();
  const { members } = cluster;
  await cluster.step('upgrade chart and image', { members: 3 }, () =>
    namespace.run(`${UPGRADE} --set image.tag=${TAG}`),
  );
  assert.deepEqual(cluster.members, members);
  await resize(namespace, cluster, 1);
}

export async function sizes(namespace: Namespace): Promise<void> {
  const cluster = await installOneWithBackup(namespace);
  for (const members of [3, 5, 3, 1]) await resize(namespace, cluster, members);
  // The next growth meets the volumes of removed members.
  await namespace.run(`kubectl get pvc data-${NAME}-{1,2}`);
  await resize(namespace, cluster, 3);

  const { members } = cluster;
  const mayPause = { members: 3, mayPause: true };
  await cluster.step(
    '3 → 1 is refused while pod 0 is frozen',
    { ...mayPause, keepsPods: true },
    async () => {
      const id = containerOf((await cluster.pods())[0])?.containerID?.replace('containerd://', '');
      await namespace.run(`ctr -n k8s.io tasks pause ${id}`);
      const { exitCode, stderr } = await namespace.attempt(`${UPGRADE} --set members=1`);
      await namespace.run(`ctr -n k8s.io tasks resume ${id}`);
      assert.equal(exitCode, 1, 'the exit code of helm upgrade');
      assert.match(stderr, /pre-upgrade hooks failed/);
    },
  );
  assert.deepEqual(cluster.members, members);
  await cluster.step('kubectl scale to 0 and back', mayPause, async () => {
    await namespace.run(`kubectl scale statefulset ${NAME} --replicas=0`);
    await cluster.untilReady(0);
    await namespace.run(`kubectl scale statefulset ${NAME} --replicas=3`);
  });
  assert.deepEqual(cluster.members, members);
  // kubectl has touched the number of replicas, which Helm must still be able to set.
  await resize(namespace, cluster, 1);
  await cluster.step('helm rollback to three members', { members: 3, keepsPods: true }, () =>
    namespace.run('helm rollback db 2'),
  );
  await cluster.step('helm rollback to one member', { members: 1, keepsPods: true }, () =>
    namespace.run('helm rollback db 1'),
  );
}

export async function losses(namespace: Namespace): Promise<void> {
  const cluster = await installOneWithBackup(namespace);
  await resize(namespace, cluster, 3);
  await namespace.run(`${asRoot(NAME)} snapshot save /tmp/x
    kubectl exec ${NAME}-0 -- etcdutl snapshot status /tmp/x`);
  await cluster.step('evict each pod as soon as the budget allows', { members: 3 }, async () => {
    for (const {
      metadata: { name },
    } of await cluster.pods()) {
      const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
      const evict = () => create(`${namespace.path}/pods/${name}/eviction`, eviction, 429);
      await waitUntil(`the eviction of ${name}`, evict, STEP_TIMEOUT_MS);
    }
  });

  const lose = async (title: string, pods: number[], recover?: () => Promise<void>) => {
    const claims = pods.map((pod) => `data-${NAME}-${pod}`).join(' ');
    const uids = async () =>
      (await namespace.run(`kubectl get pvc ${claims} -o jsonpath={..uid}`)).split(' ');
    const [old, losesQuorum] = [await uids(), pods.length > 1];
    await cluster.step(title, { members: 3, mayPause: losesQuorum }, async () => {
      const startMs = performance.now();
      await namespace.run(`kubectl delete pvc ${claims} --wait=false
        kubectl delete pod ${claims.replaceAll('data-', '')}`);
      if (losesQuorum) cluster.allowLossAround(startMs);
      await recover?.();
    });
    for (const uid of await uids()) assert.ok(!old.includes(uid), 'a claim has survived');
  };
  // Pod 0 has bootstrapped the cluster, and must not do so again.
  await lose('lose one volume', [0]);
  await lose('lose two volumes', [0, 2], () => continueWithSurvivor(namespace, `${NAME}-1`));
  await lose('lose all volumes', [0, 1, 2]);
}

/** The steps below "Lost volumes" in the chart's README. */
async function continueWithSurvivor(namespace: Namespace, pod: string): Promise<void> {
  await namespace.run(`kubectl delete pod ${pod}`);
  const occasion = await waitUntil(`the occasion in the log of ${pod}`, async () => {
    const { stdout } = await namespace.attempt(
      `kubectl logs ${pod} | grep 'restarting local member'`,
    );
    return /"force-token":"([^"]+)"/.exec(stdout)?.[1];
  });
  await namespace.run(`${UPGRADE} --set 'extraArgs={--force-new-cluster-once=${occasion}}'
    kubectl delete pod ${pod}`);
}

/** A snapshot of a real etcd that has the users and one key. */
async function snapshotOfEtcd(namespace: Namespace, key: string): Promise<Buffer> {
  const address = '127.0.0.1:12379';
  const etcd = new RunningCommand(REAL_ETCD, [
    `--data-dir=${temporaryDirectory(namespace.cleanup)}`,
    `--listen-client-urls=http://${address}`,
    `--advertise-client-urls=http://${address}`,
    '--listen-peer-urls=http://127.0.0.1:12380',
  ]);
  const client = new EtcdClient(address);
  try {
    await etcd.waitForError('serving client traffic');
    const etcdctl = `'${process.execPath}' '${repositoryRoot}/bin/etcdctl' --endpoints=${address}`;
    await namespace.run(script(etcdctl, [`put ${key} saved`, ...ENABLE_USERS]));
    const parts = await client.collect(Maintenance.methods.snapshot, {}, await logIn(client, ROOT));
    return Buffer.concat(parts.map(({ blob }) => blob));
  } finally {
    client.close();
    etcd.signal('SIGKILL');
  }
}

async function installFromSnapshot(namespace: Namespace, members: number): Promise<Cluster> {
  const directory = await namespace.addClaim('saved');
  writeFileSync(join(directory, 'etcd.db'), await snapshotOfEtcd(namespace, 'old'));
  const cluster = new Cluster(namespace, NAME);
  cluster.expectClosed();
  const restore = { enabled: true, claimName: 'saved', url: 'file:///restore/etcd.db' };
  await cluster.step("install from etcd's snapshot", { members }, () =>
    install(namespace, { members, auth: AUTH, restore }),
  );
  assert.equal(await namespace.run(`${asRoot(NAME)} get old`), 'old\nsaved\n');
  return cluster;
}

export async function snapshot(namespace: Namespace): Promise<void> {
  await installFromSnapshot(namespace, 3);
}

export async function move(namespace: Namespace): Promise<void> {
  const cluster = await installFromSnapshot(namespace, 1);
  await cluster.step('let go of the claim', { members: 1, mayPause: true }, () =>
    namespace.run(`${UPGRADE} --set restore.enabled=false,restore.claimName=,restore.url=`),
  );
  await resize(namespace, cluster, 3);
}

export async function aliases(namespace: Namespace): Promise<void> {
  const parent = temporaryDirectory(namespace.cleanup);
  cpSync(CHART, join(parent, 'charts', 'kvorum'), { recursive: true });
  const dependencies = ['one', 'two'].map((alias) => ({ name: 'kvorum', version: '*', alias }));
  const chart = { apiVersion: 'v2', name: 'app', version: '1.0.0', dependencies };
  writeFileSync(join(parent, 'Chart.yaml'), JSON.stringify(chart));
  const ports = { client: 4001, peer: 7001, metrics: 9001 };
  const both = { auth: AUTH, storage: { enabled: false }, ports };
  const values = {
    one: {
      ...(await commonValues(namespace, 'app-one')),
      ...both,
      nameOverride: 'one',
      members: 3,
    },
    two: {
      ...(await commonValues(namespace, 'app-two')),
      ...both,
      fullnameOverride: 'app-two',
      members: 1,
    },
  };
  const clusters = Object.entries(values).map(([alias, { members }]) => {
    const cluster = new Cluster(namespace, `app-${alias}`, ports.client);
    cluster.expectClosed();
    return { cluster, members };
  });
  await namespace.run(`helm install app '${parent}' -f -`, JSON.stringify(values));
  for (const { cluster, members } of clusters) {
    await cluster.step(`install ${cluster.name}`, { members }, async () => {
      await cluster.untilReady(members);
      await namespace.run(script(asRoot(cluster.name), [...ADD_USER, `put who ${cluster.name}`]));
    });
  }
  assert.equal(await namespace.run('kubectl get pvc -o name'), '');
  for (const { cluster } of clusters) {
    const connect = await cluster.service();
    // Each connection gets a random pod.
    for (let round = 0; round < 20; round++) {
      const client = connect();
      const found = await client.get('who', await logIn(client, ROOT));
      client.close();
      assert.equal(`${found?.value}`, cluster.name);
    }
  }
}
