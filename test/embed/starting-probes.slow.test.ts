/** A member that takes its time to start, since it waits for another one, or converts much data. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { temporaryDirectory } from '../support/directories.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';

const PATHS = ['/livez', '/readyz', '/health?exclude=NOSPACE&serializable=true', '/health'];

async function statusesAt(url: string): Promise<number[]> {
  const statuses: number[] = [];
  for (const path of PATHS) statuses.push((await fetch(url + path)).status);
  return statuses;
}

describe('probes at the client port', () => {
  it('are told that a starting member is alive and not ready; other requests wait for it', async (test) => {
    const [metricsPort = 0, ...ports] = await freePorts(5);
    const [clientPort = 0, peerPort = 0, otherClientPort = 0, otherPeerPort = 0] = ports;
    const directory = temporaryDirectory(test);
    const cluster = `a=http://127.0.0.1:${peerPort},b=http://127.0.0.1:${otherPeerPort}`;
    const metricsUrl = `http://127.0.0.1:${metricsPort}`;
    const flags = [`--initial-cluster=${cluster}`];
    const first = new Member({
      name: 'a',
      dataDirectory: join(directory, 'a'),
      clientPort,
      peerPort,
      flags: [...flags, `--listen-metrics-urls=${metricsUrl}`],
    });
    const other = new Member({
      name: 'b',
      dataDirectory: join(directory, 'b'),
      flags,
      clientPort: otherClientPort,
      peerPort: otherPeerPort,
    });
    test.after(() => Promise.all([first.kill(), other.kill()]));
    const started = first.start();
    while (!first.output.includes('starting local member')) await new Promise(setImmediate);

    const version = fetch(`${first.clientUrl}/version`);
    assert.deepEqual(await statusesAt(first.clientUrl), [200, 503, 200, 503]);
    assert.equal((await fetch(`${metricsUrl}/livez`)).status, 200);
    // What comes behind a probe may be anything: here a path that is no URL.
    const strange = connect(clientPort, '127.0.0.1');
    strange.end('GET /livez HTTP/1.1\r\nHost: a\r\n\r\nGET // HTTP/1.1\r\nHost: a\r\n\r\n');
    await once(strange.resume(), 'close');
    assert.ok(first.isRunning, first.output);
    await Promise.all([started, other.start()]);
    assert.equal((await version).status, 200);
    assert.deepEqual(await statusesAt(first.clientUrl), [200, 200, 200, 200]);
  });
});
