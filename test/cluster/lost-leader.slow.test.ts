import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/directories.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

// A write that nobody waits for could overwrite what its client has written since.
for (const transport of ['native', 'grpc-js']) {
  test(`only writes whose clients still wait are repeated, with ${transport} and JSON`, async (context) => {
    const directory = temporaryDirectory(context);
    // The election begins with the kill, and not during the pause.
    const flags = [`--experimental-grpc-transport=${transport}`, '--election-timeout=10000'];
    const memberFlags = ['a', 'b', 'c'].map((name) => [
      ...flags,
      `--audit-log=${join(directory, name)}`,
    ]);
    const cluster = await Cluster.start(context, { size: 3, memberFlags });
    const [leader, follower] = [await cluster.waitForLeader(), await cluster.follower()];
    const { client, clientAddress } = follower;
    const untilPending = (count: number) =>
      waitUntil(`${count} proposals`, async () => {
        const metrics = await (await fetch(`http://${clientAddress}/metrics`)).text();
        return metrics.includes(`\netcd_server_proposals_pending ${count}\n`);
      });
    await client.put('warm', '');
    leader.pause();
    const awaited = client.put('awaited', '', { timeoutMs: 60_000 });
    const hangUp = new AbortController();
    const request = { method: 'POST', body: `{"key":"${btoa('json')}"}`, signal: hangUp.signal };
    const json = assert.rejects(fetch(`http://${clientAddress}/v3/kv/put`, request));
    await untilPending(2);
    hangUp.abort();
    await Promise.all([json, assert.rejects(client.put('grpc', '', { timeoutMs: 500 }))]);
    await untilPending(3);
    await leader.kill();
    await awaited;
    await client.put('later', '');
    const kvs = await Promise.all(['awaited', 'json', 'grpc'].map((key) => client.get(key)));
    assert.deepEqual(
      kvs.map((kv) => kv?.version),
      [1, undefined, undefined],
    );
  });
}
