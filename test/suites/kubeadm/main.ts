/**
 * The image from the Dockerfile under a real kubeadm, kubelet and containerd, with the commands of
 * docs/kubernetes.md and docs/emergencies.md. docs/testing.md lists what it needs.
 *
 *   npm run suite kubeadm
 *   npm run suite kubeadm -- --base <directory>   keeps base images there, not in ~/.cache/kvorum-images
 *   npm run suite kubeadm -- --same-image      uses kvorum's image of the last run
 */
import '../../support/clear-variables.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { parse, stringify } from 'yaml';
import { assertOneCluster, type Host, UNDER_KUBEADM } from '../../docs/recipes.js';
import { CleanupList } from '../../support/cleanup.js';
import { repositoryRoot } from '../../support/repository.js';
import { guideBlock } from './guide.js';
import { Images, kubernetesVersion, stockImage } from './images.js';
import { KubernetesNode, NODE_NAME, nodeObstacles } from './node.js';

const IMAGE = 'registry.example.com/etcd:3.7.1-0';
const NEXT_TAG = '3.7.1-1';
const NEXT_IMAGE = `registry.example.com/etcd:${NEXT_TAG}`;
const KUBECTL = 'kubectl --request-timeout=20s -n kube-system';
const POD = `etcd-${NODE_NAME}`;
const IN_POD = `kubectl exec ${POD} -n kube-system --`;
/** The node has no CoreDNS and no kube-proxy, and its pause image cannot run kubeadm's test job. */
const WITHOUT_ADDONS =
  '--skip-phases=addon --ignore-preflight-errors=CoreDNSUnsupportedPlugins,CoreDNSMigration,CreateJob,ImagePull';
const KVORUM = { imageRepository: 'registry.example.com', imageTag: '3.7.1-0' };
const SWITCH = 'From etcd to kvorum';
const EXTRAS = 'Web UI, audit log and backup';

const { values: options } = parseArgs({
  options: { base: { type: 'string' }, 'same-image': { type: 'boolean' } },
});
const release = process.env.KVORUM_ETCD_RELEASE ?? '';
const obstacles = [
  ...nodeObstacles(),
  ...(release === '' ? ['KVORUM_ETCD_RELEASE names no directory with an etcd, 3.6 or later'] : []),
];
if (obstacles.length > 0) throw new Error(`this test cannot run here: ${obstacles.join('; ')}`);

/** Ends the running node, also at Ctrl-C: its cgroups would stay. */
const cleanup = new CleanupList();
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => void cleanup.run().finally(() => process.exit(1)));
}

const images = new Images(cleanup, options.base ?? join(homedir(), '.cache', 'kvorum-images'));
const archives = [
  ...images.kubernetes(),
  images.withPrograms(stockImage('etcd'), [join(release, 'etcd')]),
  options['same-image'] ? images.archiveOf(IMAGE) : images.kvorum(IMAGE),
];
let node: KubernetesNode;

async function startCluster(fields: object): Promise<void> {
  node = await KubernetesNode.start(cleanup, archives);
  await node.initCluster(fields);
}

/** Waits until the API server shows etcd's pod ready with this image. */
async function untilEtcdRuns(image: string): Promise<void> {
  const state = '{.spec.containers[0].image} {.status.containerStatuses[0].ready}';
  await node.until(`${KUBECTL} get pod ${POD} -o jsonpath='${state}' | grep -xF '${image} true'`);
}

/** Sets fields of `etcd.local` in kubeadm's ConfigMap; undefined removes one. */
async function configureEtcd(fields: object): Promise<void> {
  const map = JSON.parse(await node.until(`${KUBECTL} get configmap kubeadm-config -o json`));
  const cluster = parse(map.data.ClusterConfiguration);
  Object.assign(cluster.etcd.local, fields);
  map.data.ClusterConfiguration = stringify(cluster);
  await node.run(`${KUBECTL} replace -f -`, JSON.stringify(map));
}

const fieldsOfGuide = (heading: string): object => parse(guideBlock(heading, 'yaml')).etcd.local;

/** Each phase of a cluster's life leaves an object, and all later ones must find it. */
async function leaveMark(name: string, earlier: readonly string[]): Promise<void> {
  const marks = await node.until('kubectl get secrets -o name');
  assert.equal(marks, earlier.map((each) => `secret/${each}\n`).join(''));
  await node.run(`kubectl create secret generic ${name}`);
}

describe('a new cluster', () => {
  const config = readFileSync(join(repositoryRoot, 'deploy', 'kubeadm-config.yaml'), 'utf8');
  before(() => startCluster(parse(config)));
  after(() => cleanup.run());

  test('kubeadm init starts kvorum with the command line of deploy/etcd.yaml', async () => {
    await untilEtcdRuns(IMAGE);
    const commandOf = (pod: string): string[] => parse(pod).spec.containers[0].command;
    const ours = readFileSync(join(repositoryRoot, 'deploy', 'etcd.yaml'), 'utf8');
    const written = await node.run('cat /etc/kubernetes/manifests/etcd.yaml');
    assert.deepEqual(commandOf(written), commandOf(ours.replaceAll('master1', NODE_NAME)));
    assert.doesNotMatch(await node.until(`${KUBECTL} logs ${POD}`), /kubeadm-config/);
  });

  test('etcdctl works in the pod as people type it', async () => {
    const keys = await node.run(guideBlock('etcdctl in the pod', 'sh'));
    assert.match(keys, new RegExp(`^/registry/minions/${NODE_NAME}$`, 'm'));
    assert.match(await node.run(`${IN_POD} etcdctl endpoint health --cluster`), /is healthy/);
    assert.match(await node.run(`${IN_POD} env -i /usr/local/bin/etcd --version`), /^etcd Version/);
  });

  test('in a pod with a read-only root, an init container restores a snapshot of it', async () => {
    await node.run(`${IN_POD} etcdctl snapshot save /var/lib/etcd/saved.db`);
    await node.run('install -m 644 /var/lib/etcd/saved.db /opt/saved.db');
    const common = {
      image: IMAGE,
      securityContext: { readOnlyRootFilesystem: true, runAsUser: 65_532 },
      volumeMounts: [
        { name: 'data', mountPath: '/data' },
        { name: 'saved', mountPath: '/saved.db' },
      ],
    };
    const restore = ['etcdutl', 'snapshot', 'restore', '/saved.db', '--data-dir=/data'];
    const spec = {
      initContainers: [{ ...common, name: 'restore', command: restore }],
      containers: [{ ...common, name: 'etcd', command: ['etcd', '--data-dir=/data'] }],
      volumes: [
        { name: 'data', emptyDir: {} },
        { name: 'saved', hostPath: { path: '/opt/saved.db' } },
      ],
    };
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'copy' }, spec };
    await node.until('kubectl get serviceaccount default');
    await node.run('kubectl create -f -', JSON.stringify(pod));
    const key = `/registry/minions/${NODE_NAME}`;
    assert.equal(
      await node.until(`kubectl exec copy -- etcdctl get ${key} --keys-only`),
      `${key}\n\n`,
    );
  });
});

describe('a cluster that began with etcd', () => {
  before(() => startCluster({}));
  after(() => cleanup.run());

  test('kvorum takes over in the same directory', async () => {
    await untilEtcdRuns(stockImage('etcd'));
    await leaveMark('1-etcd', []);
    await configureEtcd(fieldsOfGuide(SWITCH));
    await node.run(guideBlock(SWITCH, 'sh'));
    await untilEtcdRuns(IMAGE);
    assert.match(await node.until(`${KUBECTL} logs ${POD}`), /converted the data of etcd/);
    await leaveMark('2-kvorum', ['1-etcd']);
  });

  test('kubeadm upgrade installs the next tag, with the web UI, an audit log and a backup', async () => {
    await node.run(`ctr -n k8s.io images tag ${IMAGE} ${NEXT_IMAGE}`);
    await configureEtcd({ imageTag: NEXT_TAG, ...fieldsOfGuide(EXTRAS) });
    await node.run(guideBlock(EXTRAS, 'sh'));
    const flags = `--yes --certificate-renewal=false --patches /etc/kubernetes/patches ${WITHOUT_ADDONS}`;
    assert.match(
      await node.run(`kubeadm upgrade apply ${kubernetesVersion()} ${flags}`),
      /SUCCESS/,
    );
    await untilEtcdRuns(NEXT_IMAGE);
    await leaveMark('3-upgraded', ['1-etcd', '2-kvorum']);

    const files = '--cacert ca.crt --cert healthcheck-client.crt --key healthcheck-client.key';
    const page = `cd /etc/kubernetes/pki/etcd && curl -fsSL ${files} https://localhost:2382/ui`;
    assert.match(await node.run(page), /<title>kvorum/);
    const audited = await node.until('grep secrets/default/3-upgraded /var/log/etcd/audit.log');
    assert.match(audited, /kube-apiserver-etcd-client/);
    const verify = `${IN_POD} etcdutl backup verify file:///mnt/backups/etcd`;
    assert.match(await node.until(verify), /the backup is whole/);
  });

  test('kubeadm does not install a lower tag', async () => {
    const nothing = { imageRepository: undefined, imageTag: undefined, extraEnvs: undefined };
    await configureEtcd(nothing);
    assert.match(await node.run(`${guideBlock(SWITCH, 'sh').trim()} 2>&1`), /is older than/);
    assert.ok((await node.run('cat /etc/kubernetes/manifests/etcd.yaml')).includes(NEXT_IMAGE));
  });

  test('but kvorum warns at its next start that the ConfigMap names no image', async () => {
    await node.run(`grep -F ${NEXT_IMAGE} /etc/kubernetes/manifests/etcd.yaml`);
    await node.attempt(`${IN_POD} sh -c 'kill 1'`);
    await node.until(`grep -rq 'kubeadm-config names no image' /var/log/pods/kube-system_${POD}_*`);
    await untilEtcdRuns(NEXT_IMAGE);
  });

  test('the way back leads to etcd, with everything', async () => {
    assert.match(await node.run(guideBlock('Back to etcd', 'sh')), /is ready for etcd 3\.6/);
    await untilEtcdRuns(stockImage('etcd'));
    await leaveMark('4-etcd', ['1-etcd', '2-kvorum', '3-upgraded']);
  });
});

/** A node in whose shell the operator has defined `kvorum`. */
function hostOf(each: KubernetesNode): Host {
  const defined = (script: string): string => `${UNDER_KUBEADM.definition()}\n${script}`;
  return {
    name: each.name,
    peerUrl: `https://${each.address}:2380`,
    attempt: (script) => each.attempt(defined(script)),
    run: (script) => each.run(defined(script)),
  };
}

describe('three control planes', () => {
  let first: KubernetesNode;
  let second: KubernetesNode;
  let third: KubernetesNode;
  const marks: string[] = [];
  const upgrade = guideBlock(SWITCH, 'sh').trim();
  const manifest = '/etc/kubernetes/manifests/etcd.yaml';
  const logs = '/var/log/pods/kube-system_etcd-*';
  before(async () => {
    const start = (number: number) =>
      KubernetesNode.start(cleanup, archives, {
        name: `master${number}`,
        address: `10.0.0.${number}`,
      });
    [first, second, third] = await Promise.all([start(1), start(2), start(3)]);
    node = first;
    await first.initCluster({ controlPlaneEndpoint: first.address, etcd: { local: KVORUM } });
    for (const other of [second, third]) await other.joinControlPlane(first);
  });
  after(() => cleanup.run());

  /** The three are one cluster, and each API server has all marks. Then it leaves another. */
  async function assertHealthy(mark: string): Promise<void> {
    const all = [first, second, third];
    await assertOneCluster(all.map(hostOf));
    for (const each of all) {
      const secrets = await each.until(
        `kubectl --server=https://${each.address}:6443 get secrets -o name`,
      );
      assert.equal(secrets, marks.map((name) => `secret/${name}\n`).join(''), each.name);
    }
    await leaveMark(mark, marks);
    marks.push(mark);
  }

  /** Returns when the kubelet has started the member again, and that has told that it does not serve. */
  async function loseData(lost: KubernetesNode): Promise<void> {
    await lost.run(`pid=$(pgrep -x etcd)
      kill -STOP $pid; rm -r /var/lib/etcd/*; truncate -s 0 ${logs}/etcd/*; kill -KILL $pid`);
    await lost.until(`grep -rqE '"plan":"wait"|"level":"fatal"|ready to serve client' ${logs}`);
    await assertNeverServed(lost);
  }

  /** "kubeadm: one control plane has lost its data", which leaves the manifest as it is. */
  async function loseDataAndReplace(lost: KubernetesNode): Promise<void> {
    await loseData(lost);
    const before = await lost.run(`cat ${manifest}`);
    await UNDER_KUBEADM.replace(hostOf(first), hostOf(lost));
    assert.equal(await lost.run(`cat ${manifest}`), before);
  }

  async function assertNeverServed(lost: KubernetesNode): Promise<void> {
    assert.doesNotMatch(await lost.run(`cat ${logs}/etcd/*`), /ready to serve client/);
    assert.notEqual((await hostOf(lost).attempt('kvorum get / --consistency=s')).exitCode, 0);
  }

  test('the second has lost its disk, and is replaced with the list of two that kubeadm join wrote', async () => {
    await assertHealthy('1-joined');
    const written = await second.run(`cat ${manifest}`);
    assert.match(written, /--initial-cluster-state=existing$/m);
    const [, list = ''] = /--initial-cluster=(.*)/.exec(written) ?? [];
    assert.deepEqual(list.split(',').sort(), [
      'master1=https://10.0.0.1:2380',
      'master2=https://10.0.0.2:2380',
    ]);
    await loseDataAndReplace(second);
    await assertHealthy('2-replaced');
  });

  test('after kubeadm upgrade, a manifest names only its own node', async () => {
    await second.run(upgrade);
    assert.equal(
      await second.run(`grep -o -- '--initial-cluster.*' ${manifest}`),
      '--initial-cluster=master2=https://10.0.0.2:2380\n',
    );
    await assertHealthy('3-upgraded');
  });

  test('without its data, that control plane serves no empty store, and is replaced', async () => {
    await loseDataAndReplace(second);
    await assertHealthy('4-replaced');
  });

  test('the survivor of a lost quorum goes on alone, and takes the others back', async () => {
    await third.run(`mv ${manifest} /etc/kubernetes/; while pgrep -x etcd; do sleep 1; done`);
    await loseData(second);
    await UNDER_KUBEADM.force(hostOf(first));
    // This one comes back late, with its old data.
    await third.run(`mv /etc/kubernetes/etcd.yaml ${manifest}`);
    await assertNeverServed(second);
    for (const other of [second, third]) await UNDER_KUBEADM.add(hostOf(first), hostOf(other));
    await assertHealthy('5-forced');
  });

  test('a backup is restored on one control plane, and the others join it', async () => {
    // Nodes share no directory, so only the first member saves.
    await configureEtcd({
      extraEnvs: [{ name: 'ETCD_BACKUP_URL', value: 'file:///mnt/backups/etcd' }],
    });
    await first.run(`${guideBlock(EXTRAS, 'sh')}\n${upgrade} --patches /etc/kubernetes/patches`);
    const untilSaved = async (): Promise<void> => {
      const fields = await hostOf(first).run('kvorum get any -w fields');
      const [, revision] = /^"Revision" : (\d+)/m.exec(fields) ?? [];
      await first.until(`${UNDER_KUBEADM.definition()}
        kvorum backup restore file:///mnt/backups/etcd --revision=${revision} --data-dir=/tmp/trial`);
    };
    await untilSaved();
    const moment = new Date().toISOString();
    // Times in a backup are exact to 0.1 s.
    await sleep(300);
    await first.until('kubectl create secret generic accident');
    await untilSaved();

    await UNDER_KUBEADM.restore(hostOf(first), [hostOf(second), hostOf(third)], moment);
    for (const other of [second, third]) {
      await UNDER_KUBEADM.add(hostOf(first), hostOf(other), { isStopped: true });
    }
    await assertHealthy('6-restored');
  });
});
