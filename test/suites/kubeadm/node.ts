/** A machine for Kubernetes, made of namespaces: containerd and a real kubelet, without systemd. */
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { stringify } from 'yaml';
import { kubernetesProgram } from '../../kubernetes/support/daemon.js';
import type { Cleanup } from '../../support/cleanup.js';
import { type CommandResult, RunningCommand, runCommand } from '../../support/command.js';
import { makeTemporaryDirectory, removeDirectory } from '../../support/directories.js';
import { findOnPath } from '../../support/programs.js';
import { repositoryRoot } from '../../support/repository.js';
import { imageObstacles } from '../image/base-images.js';
import { IMAGE_PATH } from '../image/build.js';
import { run } from '../image/host.js';
import { makeCgroups, ownCgroups, removeCgroup } from './cgroups.js';
import { KUBERNETES_REPOSITORY, kubernetesVersion, stockImage } from './images.js';

export const NODE_NAME = 'master';
export const NODE_ADDRESS = '10.0.0.1';

export interface NodeIdentity {
  readonly name: string;
  readonly address: string;
}

const API_VERSION = 'kubeadm.k8s.io/v1beta4';
const REGISTRATION = {
  imagePullPolicy: 'Never',
  taints: [],
  ignorePreflightErrors: ['SystemVerification'],
};
const KUBERNETES_PROGRAMS = ['kubeadm', 'kubelet', 'kubectl'];
const TOOLS = ['containerd', 'ctr', 'runc', 'iptables', 'conntrack', 'ip', 'unshare', 'nsenter'];
const BUILDERS = ['buildah', 'debootstrap'];
const NAMESPACES = ['--mount', '--net', '--pid', '--uts', '--ipc', '--cgroup'];
/** kubeadm itself waits for up to five minutes for each of four pods. */
const COMMAND_TIMEOUT_MS = 20 * 60_000;
const PATIENCE_MS = 5 * 60_000;
/** Each attempt starts a large program, which takes time from what is waited for. */
const POLL_MS = 1000;
const SHOWN_LOG_CHARACTERS = 4000;
const CLEAN_ENVIRONMENT = [
  'env',
  '-i',
  `PATH=${IMAGE_PATH}`,
  'HOME=/var/tmp',
  'TMPDIR=/var/tmp',
  'KUBECONFIG=/etc/kubernetes/admin.conf',
];

/** What keeps this machine from building the images and running a node; empty if nothing does. */
export function nodeObstacles(): string[] {
  const missing = [...KUBERNETES_PROGRAMS, ...TOOLS, ...BUILDERS].filter(
    (name) => !findOnPath(name),
  );
  return [
    ...(process.getuid?.() === 0 ? [] : ['it needs root']),
    ...(ownCgroups().length > 0 ? [] : ['it needs cgroup v1']),
    ...(existsSync('/usr/lib/cni/bridge') ? [] : ['it needs containernetworking-plugins']),
    ...imageObstacles(),
    ...missing.map((name) => `${name} is not on PATH`),
  ];
}

/**
 * It has its own files, processes, network and cgroups (`node/init.sh`), so nothing of the machine
 * changes and no packet leaves. Pods get addresses on a bridge; there is no kube-proxy and no DNS.
 *
 * ```ts
 * const node = await KubernetesNode.start(t, archives);
 * await node.initCluster({ etcd: { local: { imageRepository, imageTag } } });
 * await node.run('kubectl apply -f -', manifest);
 * ```
 */
export class KubernetesNode {
  readonly name: string;
  readonly address: string;
  readonly #directory: string;
  readonly #process: RunningCommand;

  private constructor(
    { name, address }: NodeIdentity,
    directory: string,
    cgroups: readonly string[],
  ) {
    this.name = name;
    this.address = address;
    this.#directory = directory;
    const enter = cgroups.map((cgroup) => `echo $$ > '${cgroup}/cgroup.procs' &&`).join(' ');
    this.#process = new RunningCommand('sh', [
      '-c',
      `${enter} exec "$@"`,
      'sh',
      ...CLEAN_ENVIRONMENT,
      'unshare',
      ...NAMESPACES,
      '--mount-proc',
      '--fork',
      '--kill-child',
      join(repositoryRoot, 'test', 'suites', 'kubeadm', 'node', 'init.sh'),
      directory,
      name,
      address,
      ...KUBERNETES_PROGRAMS.map(kubernetesProgram),
    ]);
  }

  /** Starts one that has the images in `archives`. It is removed when `cleanup` ends. */
  static async start(
    cleanup: Cleanup,
    archives: readonly string[],
    identity: NodeIdentity = { name: NODE_NAME, address: NODE_ADDRESS },
  ): Promise<KubernetesNode> {
    const directory = makeTemporaryDirectory();
    const cgroups = makeCgroups(`kvorum-node-${randomUUID()}`);
    const node = new KubernetesNode(identity, directory, cgroups);
    cleanup.after(async () => {
      // With the first process of the namespace, all others end.
      node.#process.signal('SIGKILL');
      for (const cgroup of cgroups) await removeCgroup(cgroup);
      removeDirectory(directory);
    });
    await node.#process.waitForOutput('the node is up', PATIENCE_MS);
    await node.until('test -S /run/containerd/containerd.sock && ctr version');
    for (const archive of archives) await node.run(`ctr -n k8s.io images import '${archive}'`);
    await node.run(
      `ctr -n k8s.io images tag ${KUBERNETES_REPOSITORY}/pause:node ${stockImage('pause')}`,
    );
    return node;
  }

  /** Runs `kubeadm init` with these fields of a ClusterConfiguration. Any pod may run here then. */
  async initCluster(fields: object): Promise<void> {
    const apiVersion = API_VERSION;
    const init = {
      apiVersion,
      kind: 'InitConfiguration',
      skipPhases: ['addon'],
      localAPIEndpoint: { advertiseAddress: this.address },
      nodeRegistration: REGISTRATION,
    };
    const cluster = {
      apiVersion,
      kind: 'ClusterConfiguration',
      imageRepository: KUBERNETES_REPOSITORY,
      kubernetesVersion: kubernetesVersion(),
      ...fields,
    };
    const kubelet = {
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      // It fails rather than change a setting of the kernel.
      protectKernelDefaults: true,
      cgroupDriver: 'cgroupfs',
      failCgroupV1: false,
      failSwapOn: false,
      oomScoreAdj: 0,
      maxOpenFiles: 20_000,
      imageGCHighThresholdPercent: 100,
      evictionHard: { 'memory.available': '50Mi', 'nodefs.available': '100Mi' },
    };
    const documents = [init, cluster, kubelet].map((each) => stringify(each)).join('---\n');
    await this.run('cat > /run/kubeadm.yaml && kubeadm init --config /run/kubeadm.yaml', documents);
    await this.until(`kubectl wait --for=condition=Ready node/${this.name}`);
  }

  /** Lays a cable to `first`, whose cluster has a `controlPlaneEndpoint`, and runs `kubeadm join --control-plane`. */
  async joinControlPlane(first: KubernetesNode): Promise<void> {
    const cable = `to-${this.name}`;
    const end = (node: KubernetesNode) => ['name', cable, 'netns', node.#firstPid()];
    run('unshare', [
      '--net',
      'ip',
      'link',
      'add',
      ...end(this),
      'type',
      'veth',
      'peer',
      ...end(first),
    ]);
    for (const node of [this, first]) await node.run(`ip link set ${cable} master node0 up`);

    const shared = 'admin.conf pki/{,front-proxy-,etcd/}ca.{crt,key} pki/sa.{key,pub}';
    const files = await first.run(`tar -C /etc/kubernetes -c ${shared} | base64`);
    await this.run('mkdir -p /etc/kubernetes; base64 -d | tar -C /etc/kubernetes -x', files);
    const configuration = {
      apiVersion: API_VERSION,
      kind: 'JoinConfiguration',
      nodeRegistration: REGISTRATION,
      discovery: { file: { kubeConfigPath: '/etc/kubernetes/admin.conf' } },
      controlPlane: { localAPIEndpoint: { advertiseAddress: this.address } },
    };
    await this.run(
      'cat > /run/kubeadm.yaml && kubeadm join --config /run/kubeadm.yaml',
      stringify(configuration),
    );
  }

  /** The arguments of nsenter that come before a command for the node. */
  entrance(): string[] {
    return [`--target=${this.#firstPid()}`, ...NAMESPACES, ...CLEAN_ENVIRONMENT];
  }

  /** Runs a script of bash on the node, as its root and the administrator of its cluster. */
  attempt(script: string, stdin = ''): Promise<CommandResult> {
    const words = [...this.entrance(), 'bash', '-e', '-o', 'pipefail', '-c', script];
    const options = { stdin, timeoutMs: COMMAND_TIMEOUT_MS };
    return runCommand('nsenter', words, options);
  }

  /**
   * Like {@link attempt}; returns the standard output.
   * @throws Error with the output and the end of the kubelet's log if it fails
   */
  async run(script: string, stdin = ''): Promise<string> {
    const result = await this.attempt(script, stdin);
    if (result.exitCode !== 0) throw this.#failure(script, result);
    return result.stdout;
  }

  /** Like {@link run}, again and again until it succeeds. */
  async until(script: string): Promise<string> {
    const deadlineMs = performance.now() + PATIENCE_MS;
    for (;;) {
      const result = await this.attempt(script);
      if (result.exitCode === 0) return result.stdout;
      if (performance.now() > deadlineMs) throw this.#failure(script, result);
      await delay(POLL_MS);
    }
  }

  #firstPid(): string {
    const { pid } = this.#process;
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  }

  #failure(script: string, { stdout, stderr }: CommandResult): Error {
    const path = join(this.#directory, 'var', 'log', 'kubelet.log');
    const log = readFileSync(path, 'utf8').slice(-SHOWN_LOG_CHARACTERS);
    return new Error(`${script} failed:\n${stdout}${stderr}\nThe kubelet's log ends with:\n${log}`);
  }
}
