import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { appendFileSync, readFileSync } from 'node:fs';
import { type CertificateFiles, TestCa } from '../../support/certificates.js';
import type { Cleanup } from '../../support/cleanup.js';
import { type CommandResult, runCommand } from '../../support/command.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { waitUntil } from '../../support/wait.js';
import { type Claim, create, read } from './api.js';
import { ROOT } from './clients.js';
import { volumeDirectory } from './options.js';

/** Longer than Helm waits for a hook. */
const COMMAND_TIMEOUT_MS = 6 * 60_000;
const text = (path: string): string => readFileSync(path, 'utf8');

/** Where one scenario runs: a `restricted` namespace with a CA of its own. */
export class Namespace {
  readonly name: string;
  readonly path: string;
  readonly cleanup: Cleanup;
  /** What fails the scenario, but lets its next steps run. */
  readonly faults: string[] = [];
  readonly #authority: TestCa;
  /** It has no common name, so it stands for no user. */
  readonly #client: CertificateFiles;

  constructor(cleanup: Cleanup, scenario: string) {
    this.name = `${scenario}-${randomBytes(2).toString('hex')}`;
    this.path = `/api/v1/namespaces/${this.name}`;
    this.cleanup = cleanup;
    this.#authority = TestCa.create(cleanup);
    this.#client = this.#authority.issue('client', { names: [], isOrganization: true });
  }

  /** With the Secrets `root` and `jwt`. */
  async create(): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await create('/api/v1/namespaces', { metadata: { name: this.name, labels } });
    await this.#addSecret('root', { password: ROOT.password });
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    await this.#addSecret('jwt', {
      'jwt.key': privateKey.export({ type: 'pkcs8', format: 'pem' }),
    });
  }

  hostOf(service: string): string {
    return `${service}.${this.name}.svc.cluster.local`;
  }

  /** A Secret of this name, with only the host names that the chart's README asks for. */
  async addCertificate(name: string): Promise<void> {
    const names = [name, `*.${name}-members`].map((each) => `DNS:${this.hostOf(each)}`);
    const { certFile, keyFile } = this.#authority.issue(name, { names });
    const files = { 'tls.crt': text(certFile), 'tls.key': text(keyFile) };
    await this.#addSecret(name, { ...files, 'ca.crt': text(this.#authority.caFile) });
  }

  /** Returns the directory of its volume. */
  async addClaim(name: string): Promise<string> {
    const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } };
    await create(`${this.path}/persistentvolumeclaims`, { metadata: { name }, spec });
    return waitUntil(`a volume for ${name}`, async () => {
      const { metadata, status } = await read<Claim>(`${this.path}/persistentvolumeclaims/${name}`);
      return status.phase === 'Bound' && volumeDirectory(metadata.uid);
    });
  }

  /** Uses the node's /etc/hosts, so that the test neither fills the DNS cache nor waits for it. */
  connect(service: string, address: string, port: number): EtcdClient {
    const host = this.hostOf(service);
    const line = `${address} ${host}\n`;
    if (!text('/etc/hosts').includes(line)) appendFileSync('/etc/hosts', line);
    return new EtcdClient(`${host}:${port}`, readFileSync(this.#authority.caFile), {
      key: readFileSync(this.#client.keyFile),
      certificate: readFileSync(this.#client.certFile),
    });
  }

  /** Runs a script of bash, in which helm and kubectl use this namespace. */
  attempt(script: string, stdin = ''): Promise<CommandResult> {
    const kubectl = `kubectl() { command kubectl -n ${this.name} "$@"; }`;
    const environment = { HELM_NAMESPACE: this.name };
    const options = { stdin, environment, timeoutMs: COMMAND_TIMEOUT_MS };
    return runCommand('bash', ['--norc', '-ec', `${kubectl}\n${script}`], options);
  }

  /** Like {@link attempt}; returns the standard output, and throws if it fails. */
  async run(script: string, stdin = ''): Promise<string> {
    const { exitCode, stdout, stderr } = await this.attempt(script, stdin);
    if (exitCode !== 0) throw new Error(`${script} failed:\n${stdout}${stderr}`);
    return stdout;
  }

  async describe(): Promise<string> {
    const { stdout } = await this.attempt(`set +e; exec 2>&1
      kubectl get statefulsets,jobs,pods,pvc -o wide
      kubectl events | tail -n 40
      tail -v -n 60 /var/log/addons.log /var/log/pods/${this.name}_*/*/*.log | sed 's/^.* std... F //'`);
    return stdout;
  }

  async #addSecret(name: string, stringData: object): Promise<void> {
    await create(`${this.path}/secrets`, { metadata: { name }, stringData });
  }
}
