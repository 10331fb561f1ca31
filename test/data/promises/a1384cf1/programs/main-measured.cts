import assert = require('node:assert/strict');
import kvorum = require('kvorum');
import greeting = require('./greet.cjs');

async function main(): Promise<void> {
  await assert.rejects(kvorum.startCluster({ members: 0 }), RangeError);
  const etcd: kvorum.Server = await kvorum.startServer({ flags: { 'quota-backend-bytes': '1Gi' } });
  await greeting.greet(etcd.url);
  const metrics = await (await fetch(`${etcd.url}/metrics`)).text();
  assert.match(metrics, /^etcd_server_range_duration_seconds_count\S* [1-9]/m);
  await etcd.stop();
}

void main();
