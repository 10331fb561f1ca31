import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Dice } from '../support/dice.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { seed } from '../support/seed.js';
import { isLong, sized } from '../support/size.js';
import { Revisions } from '../support/workload/revisions.js';
import { Watcher } from '../support/workload/watcher.js';
import { ApiserverLoad, type ApiserverLoadOptions } from './support/apiserver-load.js';

const OPTIONS: ApiserverLoadOptions = isLong
  ? {
      objects: 10_000,
      operations: 20_000,
      workers: 32,
      eventTtlSeconds: 10,
      leaseReuseMs: 3000,
      wholeListPercent: 4,
      compactionIntervalMs: 3000,
    }
  : {
      objects: sized({ quick: 600, full: 1200 }),
      operations: sized({ quick: 500, full: 2500 }),
      workers: 16,
      eventTtlSeconds: 4,
      leaseReuseMs: 1000,
      wholeListPercent: 100,
      compactionIntervalMs: 1000,
    };

test(`an API server's load on ${OPTIONS.objects} objects: every answer and event is right`, async (context) => {
  context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
  const member = await startMember(context, { flags: ['--watch-progress-notify-interval=500ms'] });
  const client = new EtcdClient(member.clientAddress);
  const history = new Revisions();
  const watcher = new Watcher({ voters: [{ client }] }, history, new Dice(seed));
  context.after(() => watcher.stop().finally(() => client.close()));

  const mayCompact = (revision: number): Promise<void> => watcher.reach(revision, 120_000);
  const options = { ...OPTIONS, mayCompact };
  const load = new ApiserverLoad(member.clientAddress, options, new Dice(seed));
  await load.run();
  await load.waitForExpiry(60_000);
  await load.finish();

  const { header } = await client.range('/registry/nothing');
  await watcher.reach(header?.revision ?? 0);
  assert.equal(watcher.streams, 1, 'the watch has ended');
  context.diagnostic(`${load.ledger.size}; ${JSON.stringify(load.counts)}`);
  load.ledger.verify(history);
  assert.ok(member.isRunning);
});
