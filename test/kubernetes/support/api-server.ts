import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCa } from '../../support/certificates.js';
import type { Cleanup } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { KubernetesClient } from './client.js';
import { Daemon } from './daemon.js';

export interface ApiServerOptions {
  /** Client URLs of its store. Default: a new member of the server under test. */
  readonly etcdServers?: readonly string[];
  /** More flags; they come last. */
  readonly flags?: readonly string[];
}

/** A real kube-apiserver on 127.0.0.1. */
export interface ApiServer {
  /** Calls it as an administrator. */
  readonly client: KubernetesClient;
  /** The same for kubectl, helm and controllers: `--kubeconfig`. */
  readonly kubeconfigFile: string;
  /** Starts it again after {@link kill}, perhaps with more flags, and waits until it is ready. */
  start(...moreFlags: string[]): Promise<void>;
  kill(): Promise<void>;
}

/**
 * Starts the kube-apiserver on PATH and waits until it is ready and has its namespace `default`.
 * It is killed when `cleanup` ends.
 *
 * ```ts
 * const { client, kubeconfigFile } = await startApiServer(t);
 * await client.create('/api/v1/namespaces/default/configmaps', { metadata: { name: 'a' } });
 * ```
 */
export async function startApiServer(
  cleanup: Cleanup,
  options: ApiServerOptions = {},
): Promise<ApiServer> {
  const etcdServers = options.etcdServers ?? [(await startMember(cleanup)).clientUrl];
  const [port = 0] = await freePorts(1);
  const url = `https://127.0.0.1:${port}`;
  const token = randomUUID();
  const authority = TestCa.create(cleanup, 'kubernetes');
  const { certFile, keyFile } = authority.issue('kube-apiserver');
  const directory = temporaryDirectory(cleanup);
  const write = (name: string, content: string): string => {
    writeFileSync(join(directory, name), content, { mode: 0o600 });
    return join(directory, name);
  };
  const signingKeyFile = write('service-accounts.key', newSigningKey());
  const daemon = new Daemon('kube-apiserver', [
    `--etcd-servers=${etcdServers.join()}`,
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    `--secure-port=${port}`,
    // It refuses to publish a loopback address as the endpoint of the service `kubernetes`.
    '--endpoint-reconciler-type=none',
    `--tls-cert-file=${certFile}`,
    `--tls-private-key-file=${keyFile}`,
    `--token-auth-file=${write('tokens.csv', `${token},admin,admin,system:masters\n`)}`,
    '--authorization-mode=RBAC',
    `--service-account-issuer=${url}`,
    `--service-account-key-file=${signingKeyFile}`,
    `--service-account-signing-key-file=${signingKeyFile}`,
    '--service-cluster-ip-range=10.96.0.0/16',
    ...(options.flags ?? []),
  ]);
  cleanup.after(() => daemon.kill());
  const client = new KubernetesClient({ url, token, authority: readFileSync(authority.caFile) });
  const server: ApiServer = {
    client,
    kubeconfigFile: write('kubeconfig', kubeconfig(url, authority.caFile, token)),
    start: (...moreFlags) => daemon.start(() => isReady(client), moreFlags),
    kill: () => daemon.kill(),
  };
  await server.start();
  return server;
}

/** Starts the kube-controller-manager on PATH. It is killed when `cleanup` ends. */
export async function startControllerManager(
  cleanup: Cleanup,
  { kubeconfigFile }: ApiServer,
  ...flags: string[]
): Promise<Daemon> {
  const daemon = new Daemon('kube-controller-manager', [
    `--kubeconfig=${kubeconfigFile}`,
    '--secure-port=0',
    // With an election, it ends when a busy machine delays the renewal of its lease.
    '--leader-elect=false',
    // It creates this directory, by default in /usr.
    `--flex-volume-plugin-dir=${temporaryDirectory(cleanup)}`,
    ...flags,
  ]);
  cleanup.after(() => daemon.kill());
  await daemon.start(() => daemon.output.includes('Caches are synced'));
  return daemon;
}

async function isReady(client: KubernetesClient): Promise<boolean> {
  for (const path of ['/readyz', '/api/v1/namespaces/default']) {
    const answer = await client.send('GET', path).catch(() => undefined);
    if (answer?.status !== 200) return false;
  }
  return true;
}

function newSigningKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'sec1', format: 'pem' }).toString();
}

function kubeconfig(server: string, caFile: string, token: string): string {
  return JSON.stringify({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': caFile } }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    'current-context': 'test',
  });
}
