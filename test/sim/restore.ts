import assert from 'node:assert/strict';
import { silentLogger } from '../../src/base/logger.js';
import { KV, type RangeResponse } from '../../src/proto/generated/etcdserverpb.js';
import { restoreSnapshot } from '../../src/recovery/restore/index.js';
import { SimClient } from './client.js';
import { ProcessDisk } from './disk.js';
import { SimFile } from './files.js';
import { Life } from './life.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

const BACKUP = 'backup.db';
const RETRY_MS = 100;
/** In so much virtual time the restored member serves. */
const LONGEST_START_MS = 30_000;
const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };

/**
 * Makes a cluster of one out of a backup, on a machine that has nothing: `etcdutl snapshot restore`, and a start.
 * It has to hold these records, and to take further ones.
 */
export async function restoreBackup(
  file: Buffer,
  records: ReadonlyMap<string, string>,
  machine: SimMachine,
  scheduler: Scheduler,
): Promise<void> {
  const copy = new SimFile();
  copy.writeThrough(file, 0);
  machine.disk.root.change((entries) => entries.set(BACKUP, copy));
  const { name, clock, peerUrl } = machine;
  const life = new Life(clock, scheduler);
  await restoreSnapshot(
    {
      snapshotPath: `/${BACKUP}`,
      dataDir: '/data',
      name,
      walDir: '',
      skipHashCheck: false,
      revisionBump: 0,
      initialMembers: [{ name, peerUrls: [peerUrl] }],
      initialClusterToken: 'restored',
    },
    { disk: new ProcessDisk(machine.disk, life), clock: life, logger: silentLogger },
  );
  life.end();
  // What a restore has said is done is durable.
  machine.losePower();
  machine.start();
  const { kvs } = await answerOf(machine, scheduler);
  const found = kvs.map(({ key, value }) => `${key}=${value}`);
  const wanted = [...records.keys()].sort().map((key) => `${key}=${records.get(key)}`);
  assert.deepEqual(found, wanted, 'what a backup gives after its restore');
  const client = new SimClient(machine, scheduler);
  await client.call(KV.methods.put, { key: Buffer.from('new'), value: Buffer.from('value') });
  machine.kill();
}

async function answerOf(machine: SimMachine, scheduler: Scheduler): Promise<RangeResponse> {
  const client = new SimClient(machine, scheduler);
  const endMs = scheduler.nowMs + LONGEST_START_MS;
  for (;;) {
    try {
      return await client.call(KV.methods.range, ALL);
    } catch (error) {
      if (scheduler.nowMs >= endMs) throw machine.failure ?? error;
      await scheduler.sleep(RETRY_MS);
    }
  }
}
