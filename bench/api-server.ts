import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';
import { startApiServer } from '../test/kubernetes/support/api-server.js';
import type { Cleanup } from '../test/support/cleanup.js';
import { findChildPid } from './processes.js';

const CALL_TIMEOUT_MS = 60_000;

interface Kubeconfig {
  readonly clusters: [{ cluster: { server: string; 'certificate-authority': string } }];
  readonly users: [{ user: { token: string } }];
}

export interface TimedApiServer {
  readonly pid: number;
  /** Resolves to the body of the answer. @throws unless its status is one of success. */
  call(method: string, path: string, body?: object): Promise<string>;
}

/** The tests' kube-apiserver, with a client that keeps its connections: theirs would time a TLS handshake in each call. */
export async function startTimedApiServer(
  cleanup: Cleanup,
  etcdPort: number,
): Promise<TimedApiServer> {
  const etcdUrl = `http://127.0.0.1:${etcdPort}`;
  const { kubeconfigFile, kill } = await startApiServer(cleanup, { etcdServers: [etcdUrl] });
  process.once('exit', kill);
  const { clusters, users } = JSON.parse(readFileSync(kubeconfigFile, 'utf8')) as Kubeconfig;
  const { server, 'certificate-authority': caFile } = clusters[0].cluster;
  const agent = new Agent({ keepAlive: true, ca: readFileSync(caFile) });
  cleanup.after(() => {
    process.off('exit', kill);
    agent.destroy();
  });
  return {
    pid: findChildPid(`--etcd-servers=${etcdUrl}`),
    async call(method, path, body) {
      const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
      const outgoing = request(server + path, {
        method,
        agent,
        headers: { authorization: `Bearer ${users[0].user.token}`, 'content-type': type },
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
    },
  };
}
