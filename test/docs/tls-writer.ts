/**
 * A program: writes at each of `ETCDCTL_ENDPOINTS` until its input ends, and stops at the first failure. Each write has
 * a new connection, with the files as they are then. It prints the key, the endpoint and the member's serial number.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';

/** Without it, the handshakes would take a whole processor. */
const PAUSE_MS = 100;

async function write(url: string, writer: number): Promise<void> {
  for (let count = 0; !process.stdin.readableEnded; count++) {
    const [ca, cert, key] = ['CACERT', 'CERT', 'KEY'].map((name) =>
      readFileSync(process.env[`ETCDCTL_${name}`] ?? ''),
    );
    const name = `key-${writer}-${count}`;
    const call = request(`${url}/v3/kv/put`, { method: 'POST', agent: false, ca, cert, key });
    call.end(JSON.stringify({ key: btoa(name) }));
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    const { serialNumber } = (response.socket as TLSSocket).getPeerCertificate();
    const body = (await response.toArray()).join('');
    assert.equal(response.statusCode, 200, body);
    console.log(name, url, serialNumber);
    await sleep(PAUSE_MS);
  }
}

process.stdin.resume();
await Promise.all((process.env.ETCDCTL_ENDPOINTS ?? '').split(',').map(write));
