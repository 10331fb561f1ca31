import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Dice } from '../support/dice.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { seed } from '../support/seed.js';
import { sized } from '../support/size.js';
import { PATIENCE_MS, waitUntil } from '../support/wait.js';
import { CrashClients } from './support/crash-clients.js';

const KILLS = Number(process.env.KVORUM_TEST_KILLS ?? sized({ quick: 2, full: 5, long: 60 }));
/** The load runs for up to this long before the kill. */
const LONGEST_LOAD_MS = 2500;
/** A start takes about half a second; kills fall into all parts of it. */
const LONGEST_START_MS = 700;
/** Every so many kills the load runs longer than the interval in which old log files are removed. */
const PURGING_LOAD_EVERY = 20;
const PURGING_LOAD_MS = 33_000;
const FLAGS = [
  // Small, so that the WAL is truncated many times and kills fall into that, too.
  '--snapshot-count=60',
  '--snapshot-catchup-entries=20',
  '--max-wals=1',
];

test(`nothing acknowledged is lost in ${KILLS} kills under load`, async (context) => {
  context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
  const dice = new Dice(seed);
  const member = await startMember(context, { flags: FLAGS });
  const address = member.clientAddress;
  const clients = new CrashClients(dice);
  const { workload, checker } = clients;
  const client = new EtcdClient(address);
  context.after(() => clients.stop().finally(() => client.close()));
  const hashAt = async (revision: bigint) => {
    await client.grpc.waitForReady(PATIENCE_MS);
    const answer = await client.call(Maintenance.methods.hashKv, { revision });
    assert.equal(answer.hashRevision, revision);
    return [answer.hash, answer.compactRevision];
  };

  let earlyKills = 0;
  await clients.verify(address);
  for (let kill = 1; kill <= KILLS; kill++) {
    await clients.write(address);
    // The moment of the kill is random on purpose.
    await delay(kill % PURGING_LOAD_EVERY ? dice.between(30, LONGEST_LOAD_MS) : PURGING_LOAD_MS);
    assert.ok(member.isRunning, `the member ended by itself:\n${member.output}`);
    await member.kill();
    await clients.stop();
    // In half of the cases, some starts are killed, too.
    for (; dice.chance(50); earlyKills++) {
      const started = member.start().catch(() => {});
      await delay(dice.below(LONGEST_START_MS));
      await member.kill();
      await started;
    }
    await member.start();
    await clients.verify(address);
    if (kill % 2 === 1) continue;
    // After SIGTERM everything is as before, down to the hash of all revisions.
    const revision = BigInt(checker.revisions.last);
    const before = await hashAt(revision);
    await member.stop();
    await member.start();
    assert.deepEqual(await hashAt(revision), before);
    await clients.verify(address);
  }

  // Leases that were not renewed end, however often the member was killed.
  await client.grpc.waitForReady(PATIENCE_MS);
  const haveEnded = async (): Promise<boolean> => {
    const { leases } = await client.call(Lease.methods.leaseLeases, {});
    return leases.every(({ id }) => (workload.leases.get(id)?.ttlSeconds ?? 0) > 60);
  };
  await waitUntil('the short leases to run out', haveEnded, 15_000);
  await clients.verify(address);
  context.diagnostic(
    `${checker.revisions.last} revisions, ${workload.leases.size} leases left, ` +
      `${workload.compactions.requested.size} compactions, ${earlyKills} kills while starting`,
  );
});
