import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { freePorts } from '../test/support/ports.js';
import { findOnPath } from '../test/support/programs.js';
import { benchCertificates } from './certificates.js';
import { endWithUs } from './children.js';
import { benchDirectory } from './directories.js';

const TOKEN = 'bench';
const START_TIMEOUT_MS = 120_000;
const CALL_TIMEOUT_MS = 60_000;
const RETRY_MS = 200;

/** A real kube-apiserver (the one on PATH) that keeps its objects in the server under test. */
export class ApiServer {
  readonly #port: number;
  readonly #child: ChildProcess;
  readonly #logPath: string;
  readonly #agent = new Agent({ keepAlive: true, ca: readFileSync(benchCertificates().caFile) });

  private constructor(program: string, port: number, etcdPort: number) {
    const directory = benchDirectory();
    this.#port = port;
    this.#logPath = join(directory, 'kube-apiserver.log');
    const log = openSync(this.#logPath, 'a');
    this.#child = spawn(program, [...addressFlags(port, etcdPort), ...identityFlags(directory)], {
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    endWithUs(this.#child);
  }

  /** Resolves when it is ready. @throws if there is no kube-apiserver, or it does not get ready. */
  static async start(etcdPort: number): Promise<ApiServer> {
    const program = findOnPath('kube-apiserver');
    if (program === undefined) throw new Error('kube-apiserver is not on PATH');
    const [port = 0] = await freePorts(1);
    const server = new ApiServer(program, port, etcdPort);
    const deadlineMs = performance.now() + START_TIMEOUT_MS;
    while (!(await server.#isReady())) {
      if (!server.#isRunning || performance.now() > deadlineMs) {
        await server.kill();
        const log = readFileSync(server.#logPath, 'utf8').slice(-2000);
        throw new Error(`kube-apiserver did not get ready: ${log}`);
      }
      await setTimeout(RETRY_MS);
    }
    return server;
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error('kube-apiserver does not run');
    return this.#child.pid;
  }

  /** Resolves to the body of the answer. @throws unless its status is one of success. */
  async call(method: string, path: string, body?: object): Promise<string> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const outgoing = request({
      ...{ host: '127.0.0.1', port: this.#port, method, path, agent: this.#agent },
      headers: { authorization: `Bearer ${TOKEN}`, 'content-type': type },
      signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
    });
    // An error during the answer is reported by its body too.
    outgoing.on('error', () => {});
    outgoing.end(JSON.stringify(body));
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
    const answer = await text(response);
    const { statusCode = 0 } = response;
    if (statusCode >= 300) throw new Error(`${method} ${path}: ${statusCode} ${answer}`);
    return answer;
  }

  async kill(): Promise<void> {
    this.#agent.destroy();
    if (!this.#isRunning) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }

  get #isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  #isReady(): Promise<boolean> {
    return this.call('GET', '/readyz').then(
      () => true,
      () => false,
    );
  }
}

function addressFlags(port: number, etcdPort: number): string[] {
  return [
    `--etcd-servers=http://127.0.0.1:${etcdPort}`,
    '--bind-address=127.0.0.1',
    `--secure-port=${port}`,
    '--advertise-address=127.0.0.1',
    // It would publish its own address, and refuses to do that with one of loopback.
    '--endpoint-reconciler-type=none',
    '--service-cluster-ip-range=10.96.0.0/16',
  ];
}

/** Writes the files for certificates and tokens into a directory, and returns the flags that name them. */
function identityFlags(directory: string): string[] {
  const { certFile, keyFile } = benchCertificates().server;
  const tokensFile = join(directory, 'tokens.csv');
  writeFileSync(tokensFile, `${TOKEN},bench,bench,system:masters\n`);
  return [
    `--tls-cert-file=${certFile}`,
    `--tls-private-key-file=${keyFile}`,
    `--token-auth-file=${tokensFile}`,
    '--authorization-mode=RBAC',
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${certFile}`,
    `--service-account-signing-key-file=${keyFile}`,
  ];
}
