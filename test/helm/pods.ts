import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { TestCa } from '../support/certificates.js';
import type { Cleanup } from '../support/cleanup.js';
import { type CommandResult, runCommand } from '../support/command.js';
import { makeTemporaryDirectory, removeDirectory } from '../support/directories.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { waitUntil } from '../support/wait.js';
import { type Container, render, type StatefulSet } from './chart.js';
import { addressOf, DOMAIN } from './names.js';

/** Secrets by name, each with its keys. */
export type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>;

const NAMES = `--import=${new URL('./resolver.js', import.meta.url)}`;
const KEPT_OUTPUT_CHARACTERS = 6000;
const READY_TIMEOUT_MS = 180_000;

/** The Secret that the chart's README asks for, also valid for the pods' addresses. */
export function tlsSecret(authority: TestCa, commonName: string) {
  const names = [`DNS:*.${DOMAIN}`, ...[0, 1, 2].map((ordinal) => `IP:${addressOf(ordinal)}`)];
  const { certFile, keyFile } = authority.issue(commonName, { names });
  const read = (path: string): string => readFileSync(path, 'utf8');
  return { 'tls.crt': read(certFile), 'tls.key': read(keyFile), 'ca.crt': read(authority.caFile) };
}

interface Surroundings {
  readonly statefulSet: StatefulSet;
  /** What the ConfigMap says. */
  size: string;
  readonly podChecksum: string;
  readonly values: object;
  readonly pods: Pod[];
  readonly secrets: Secrets;
  /** Holds a directory for each volume. */
  readonly directory: string;
  /** The ports that replace those of the container, by their names. */
  readonly ports: ReadonlyMap<string, number>;
}

/**
 * A pod of the chart as a process. Its command line is the rendered one, with a loopback address
 * behind each host name, free ports, and a directory for each volume.
 */
export class Pod {
  readonly name: string;
  readonly address: string;
  /** The end of its log. */
  output = '';
  readonly #surroundings: Surroundings;
  readonly #container: Container;
  #child: ChildProcess | undefined;

  constructor(ordinal: number, surroundings: Surroundings) {
    const { metadata, spec } = surroundings.statefulSet;
    assert.equal(`${spec.serviceName}.default.svc.cluster.local`, DOMAIN);
    this.name = `${metadata.name}-${ordinal}`;
    this.address = addressOf(ordinal);
    this.#surroundings = surroundings;
    [this.#container] = spec.template.spec.containers;
  }

  get isRunning(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  /** `host:port` of one of the container's ports. */
  at(portName: string): string {
    return `${this.address}:${this.#surroundings.ports.get(portName)}`;
  }

  start(...extraArgs: readonly string[]): void {
    const { command } = this.#container;
    const args = [...this.#container.args, ...extraArgs];
    const argv = [NAMES, programOf(command[0] ?? ''), ...args.map((arg) => this.#substitute(arg))];
    this.output = '';
    const child = spawn(process.execPath, argv, {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: this.#environment(),
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.output = (this.output + text).slice(-KEPT_OUTPUT_CHARACTERS);
    });
    this.#child = child;
  }

  async kill(): Promise<void> {
    if (this.#child === undefined || !this.isRunning) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'close');
  }

  async loseVolume(): Promise<void> {
    await this.kill();
    removeDirectory(this.#directoryOf('data'));
  }

  async passes(probe: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<boolean> {
    const { path, port } = this.#container[probe].httpGet;
    const answer = await fetch(`http://${this.at(port)}${path}`).catch(() => undefined);
    await answer?.text();
    return answer?.status === 200;
  }

  /** As `kubectl exec <pod> -- etcdctl …`. Without TLS, the pod's default is replaced. */
  etcdctl(...args: readonly string[]): Promise<CommandResult> {
    const environment = { ETCDCTL_ENDPOINTS: this.at('client'), ...this.#environment() };
    const argv = [
      NAMES,
      programOf('etcdctl'),
      '--command-timeout=60s',
      '--dial-timeout=60s',
      ...args,
    ];
    return runCommand(process.execPath, argv, { environment, timeoutMs: 120_000 });
  }

  /** As `helm upgrade` with these members: runs the hook. If that succeeds, pods are added or killed. */
  async resize(cleanup: Cleanup, members: number): Promise<CommandResult> {
    const { values, statefulSet, pods } = this.#surroundings;
    const { find } = await render(cleanup, {
      ...values,
      members,
      initialMembers: statefulSet.spec.replicas,
    });
    assert.deepEqual(find('StatefulSet').spec, { ...statefulSet.spec, replicas: members });
    const result = await this.#runHook(find('Job').spec.template.spec.containers[0]);
    if (result.exitCode !== 0) return result;
    this.#surroundings.size = find('ConfigMap').data.members;
    await Promise.all(pods.splice(members).map((pod) => pod.kill()));
    while (pods.length < members) pods.push(new Pod(pods.length, this.#surroundings));
    return result;
  }

  /** Runs the hook of an upgrade or a rollback to these values. */
  async hookFor(cleanup: Cleanup, changed: object): Promise<CommandResult> {
    const { find } = await render(cleanup, { ...this.#surroundings.values, ...changed });
    return await this.#runHook(find('Job').spec.template.spec.containers[0]);
  }

  #runHook({ command, args, env }: Container): Promise<CommandResult> {
    const { size, podChecksum } = this.#surroundings;
    const configMap: Record<string, string> = { members: size, pods: podChecksum };
    const variables = env.map(({ name, value, valueFrom }) => [
      name,
      value ?? configMap[valueFrom?.configMapKeyRef?.key ?? ''] ?? assert.fail(name),
    ]);
    const argv = [NAMES, programOf(command[0] ?? ''), ...args.map((arg) => this.#substitute(arg))];
    const environment = Object.fromEntries(variables);
    return runCommand(process.execPath, argv, { environment, timeoutMs: 120_000 });
  }

  #environment(): Record<string, string> {
    const { env, envFrom = [] } = this.#container;
    const referenced: Record<string, string> = {
      POD_NAME: this.name,
      ETCD_CLUSTER_SIZE: this.#surroundings.size,
    };
    const own = env.map(({ name, value }) => [
      name,
      this.#substitute(value ?? referenced[name] ?? assert.fail(name)),
    ]);
    const secrets = envFrom.map(({ secretRef }) => this.#surroundings.secrets[secretRef.name]);
    return Object.assign({}, ...secrets, Object.fromEntries(own));
  }

  #substitute(text: string): string {
    let result = text
      .replaceAll('$(POD_NAME)', this.name)
      .replaceAll('//0.0.0.0:', `//${this.address}:`);
    for (const { name, containerPort } of this.#container.ports) {
      const port = new RegExp(`:${containerPort}\\b`, 'g');
      result = result.replace(port, `:${this.#surroundings.ports.get(name)}`);
    }
    for (const { name, mountPath } of this.#container.volumeMounts) {
      // The directories of the others are there.
      if (mountPath === '/tmp') continue;
      const path = new RegExp(`(?<=^|=|file://)${mountPath}(?=/|$)`);
      result = result.replace(path, () => this.#directoryOf(name));
    }
    return result;
  }

  /** Creates it if necessary. */
  #directoryOf(volumeName: string): string {
    const { statefulSet, secrets, directory: parent } = this.#surroundings;
    const volume = statefulSet.spec.template.spec.volumes?.find(({ name }) => name === volumeName);
    const claim = volume?.persistentVolumeClaim?.claimName ?? `${volumeName}-${this.name}`;
    const directory = join(parent, claim);
    if (mkdirSync(directory, { recursive: true }) === undefined) return directory;
    if (volume?.secret === undefined) mkdirSync(join(directory, 'lost+found'));
    for (const [key, value] of Object.entries(secrets[volume?.secret?.secretName ?? ''] ?? {})) {
      writeFileSync(join(directory, key), value);
    }
    return directory;
  }
}

const programOf = (path: string): string => join(repositoryRoot, 'bin', basename(path));

/** The pods of the release `db`. They are not started, and are killed when `cleanup` ends. */
export async function podsOf(cleanup: Cleanup, values: object, secrets: Secrets = {}) {
  const { statefulSet, find } = await render(cleanup, values);
  const names = statefulSet.spec.template.spec.containers[0].ports.map(({ name }) => name);
  const free = await freePorts(names.length);
  const ports = new Map(names.map((name, index) => [name, free[index] ?? 0]));
  const pods: Pod[] = [];
  const { members: size, pods: podChecksum } = find('ConfigMap').data;
  const surroundings = {
    statefulSet,
    size,
    podChecksum,
    values,
    pods,
    secrets,
    ports,
    directory: makeTemporaryDirectory(),
  };
  while (pods.length < statefulSet.spec.replicas) pods.push(new Pod(pods.length, surroundings));
  cleanup.after(async () => {
    await Promise.all(pods.map((pod) => pod.kill()));
    removeDirectory(surroundings.directory);
  });
  return pods;
}

/** Starts those that do not run, and waits until all pass their readiness probes. */
export async function bringUp(pods: readonly Pod[]): Promise<void> {
  for (const pod of pods) if (!pod.isRunning) pod.start();
  for (const pod of pods) {
    const isReady = async () => !pod.isRunning || (await pod.passes('readinessProbe'));
    await waitUntil(pod.name, isReady, READY_TIMEOUT_MS).catch((cause: unknown) => {
      throw new Error(pods.map(({ name, output }) => `${name}:\n${output}`).join('\n'), { cause });
    });
    assert.ok(pod.isRunning, pod.output);
  }
}
