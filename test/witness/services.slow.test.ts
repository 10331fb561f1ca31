import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { openRecords } from '../../src/backup/index.js';
import { systemRandom } from '../../src/base/random.js';
import { trustedRecords } from '../../src/server/services/witness/conditions.js';
import { s3Error } from '../backup/s3-relay.js';
import { Cluster } from '../cluster/support/cluster.js';
import { type Rules, startService, withoutQuotes } from './mock-service.js';
import { pairAt, serverWith, untilReady, untilState } from './pair.js';

const URL = 's3://bucket/witness';
let sleptMs = 0;
const scope = {
  async sleep(pauseMs: number): Promise<void> {
    sleptMs += pauseMs;
  },
};

async function verdictOn(t: TestContext, rules: Rules): Promise<string> {
  const { records } = await openRecords(URL, await startService(t, rules));
  const trusted = await trustedRecords(records, 'probe', { random: systemRandom, scope });
  if (trusted === undefined) return 'unsafe';
  return trusted === records ? 'quoted' : 'unquoted';
}

test('quotes are dropped only where that is needed and safe', async (t) => {
  const isBare = (condition: string): boolean => !condition.startsWith('"');
  assert.equal(await verdictOn(t, { matches: withoutQuotes }), 'unquoted');
  const ignoresBare = (condition: string, tag: string) =>
    isBare(condition) || condition === `"${tag}"`;
  assert.equal(await verdictOn(t, { matches: ignoresBare }), 'quoted');
  await assert.rejects(verdictOn(t, { matches: isBare }), /refuses conditions that hold/);
});

test('a limit of the rate is waited for, and never taken for a kept condition', async (t) => {
  const nowMs = (): number => sleptMs;
  assert.equal(await verdictOn(t, { nowMs }), 'quoted');
  assert.equal(await verdictOn(t, { nowMs, matches: () => true }), 'unsafe');
  await assert.rejects(verdictOn(t, { everyWrite: s3Error(503, 'SlowDown') }), /503 SlowDown/);
});

test('a failed condition needs no body', async (t) => {
  assert.equal(await verdictOn(t, { conflict: { status: 412 } }), 'quoted');
});

test('a missing feature or permission is named', async (t) => {
  const everyWrite = s3Error(501, 'NotImplemented');
  await assert.rejects(verdictOn(t, { everyWrite }), /needs a service with conditional writes/);
  await assert.rejects(verdictOn(t, { missing: s3Error(403, 'AccessDenied') }), /s3:ListBucket/);
});

test('a pair fails over with ETags without quotes, and one write a second', async (t) => {
  const variables = await startService(t, {
    matches: withoutQuotes,
    nowMs: () => performance.now(),
  });
  const cluster = await Cluster.start(t, { ...pairAt(URL), program: serverWith(variables) });
  const { leader, follower } = await untilReady(cluster);
  await leader.client.put('key', 'value');
  await leader.kill();
  await untilState(follower, 'alone');
  assert.equal((await follower.client.get('key'))?.value.toString(), 'value');
});
