import assert from 'node:assert/strict';
import test from 'node:test';
import { hasHostName, type ReachedSource, reachedCheck } from '../../src/http/reached-check.js';

/** A member that has connected to `b`; `c` is down. */
function started() {
  const time = { ms: 0 };
  const b = { activeSinceMs: 0, isAttached: false };
  const server = {
    leaderId: 2n,
    scope: { nowMs: () => time.ms },
    cluster: {
      votingMembers: () => ['a', 'b', 'c'].map((name, at) => ({ id: BigInt(at + 1), name })),
    },
    peerStatistics: new Map<bigint, object>([
      [2n, b],
      [3n, { isAttached: false }],
    ]),
  };
  return { time, b, server, check: reachedCheck(server as unknown as ReachedSource) };
}

test('a member is ready once the running voters have connected to it, and stays so', async () => {
  const { b, check } = started();
  await assert.rejects(check(), { message: 'b cannot reach this member yet' });
  b.isAttached = true;
  await check();
  b.isAttached = false;
  await check();
});

test('a member that reaches nobody has not passed', async () => {
  const { server, check } = started();
  server.leaderId = 0n;
  server.peerStatistics.clear();
  await assert.rejects(check(), /no leader/);
});

test('a member behind a firewall is ready after a minute', async () => {
  const { time, check } = started();
  await assert.rejects(check());
  time.ms = 60_000;
  await check();
});

test('only host names have the check', () => {
  const named = ['https://db-0.db:2380', 'http://1a:2380'];
  const others = [
    'http://10.0.0.1:2380',
    'http://[::1]:2380',
    'http://localhost:2380',
    'unix://a:1',
  ];
  assert.deepEqual([...named, ...others].filter(hasHostName), named);
});
