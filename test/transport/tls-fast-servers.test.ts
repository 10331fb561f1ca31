/** A server may answer a handshake before Node's HTTP client has looked at the new connection. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { ClientRequest } from 'node:http';
import { get } from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import { type TestContext, test } from 'node:test';
import tls from 'node:tls';
import { Worker } from 'node:worker_threads';
import { agentsFor } from '../../src/backup/storage/s3/agents.js';
import { NodePeerConnector } from '../../src/peer/connector.js';
import { parsePeerUrl } from '../../src/peer/peer-url.js';
import { formOf, planOf } from '../compat/tls/certificate-forms.js';

/** It sets `answered` when its part of the handshake has been sent. */
const SERVER = `
  const { parentPort, workerData: { answered, ...files } } = require('node:worker_threads');
  const server = require('node:https').createServer(files, (_, response) => response.end());
  server.on('keylog', () => setImmediate(() => {
    Atomics.store(answered, 0, 1);
    Atomics.notify(answered, 0);
  }));
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

/** After each `tls.connect`, this thread stands still until the server has answered. */
async function startFastServer(t: TestContext): Promise<{ port: number; ca: string }> {
  const { cert, key, trusted } = formOf('', planOf('server'));
  const answered = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { answered, cert, key };
  const server = new Worker(SERVER, { eval: true, workerData });
  const { connect } = tls;
  const { mock } = t.mock.method(tls, 'connect', (options: tls.ConnectionOptions) => {
    const socket = connect(options);
    assert.notEqual(Atomics.wait(answered, 0, 0, 60_000), 'timed-out');
    return socket;
  });
  syncBuiltinESMExports();
  t.after(async () => {
    mock.restore();
    syncBuiltinESMExports();
    await server.terminate();
    assert.equal(answered[0], 1);
  });
  return { port: (await once(server, 'message'))[0], ca: trusted };
}

const statusOf = async (request: ClientRequest): Promise<number> =>
  (await once(request.end(), 'response'))[0].resume().statusCode;

test('a request reaches a member that answers at once', async (t) => {
  const { port, ca } = await startFastServer(t);
  const connector = new NodePeerConnector(() => ({
    dial: (options) => tls.connect({ ...options, ca }),
  }));
  t.after(() => connector.close());
  const url = parsePeerUrl(`https://127.0.0.1:${port}`);
  const request = { url, method: 'GET', path: '/', headers: {}, reuseConnection: true } as const;
  assert.equal(await statusOf(connector.request(request)), 200);
});

test('a request reaches an object store that answers at once', async (t) => {
  const { port, ca } = await startFastServer(t);
  const { httpsAgent: agent } = agentsFor('', { secureContext: tls.createSecureContext({ ca }) });
  t.after(() => agent.destroy());
  assert.equal(await statusOf(get({ host: '127.0.0.1', port, agent })), 200);
});
