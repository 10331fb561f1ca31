/** Starts from a WAL that was truncated. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import type { Member } from '../support/member.js';
import { waitUntil } from '../support/wait.js';
import { memberOn } from './support/members.js';

/** More than may be committed and not applied before requests are refused. */
const WRITES = 5200;
const SNAPSHOT_COUNT = 1;
const CUT_AT_EVERY_CHANCE = [`--snapshot-count=${SNAPSHOT_COUNT}`, '--snapshot-catchup-entries=1'];

test('a WAL that was truncated at its very last entry is started from', async (context) => {
  const directory = join(temporaryDirectory(context), 'data');
  const filled = await memberOn(context, directory);
  await filled.start();
  await fill(filled);
  await filled.stop();

  const member = await memberOn(context, directory, CUT_AT_EVERY_CHANCE);
  await member.start();
  const revision = await writeUntilCutAtTheEnd(member);
  await member.kill();
  await member.start();
  const client = new EtcdClient(member.clientAddress);
  assert.equal(await client.put('after', 'the cut'), revision + 1);
  client.close();
  // Before its directory goes.
  await member.kill();
});

async function fill(member: Member): Promise<void> {
  const client = new EtcdClient(member.clientAddress);
  let next = 0;
  const work = async (): Promise<void> => {
    while (next++ < WRITES) await client.put(`key/${next % 10}`, 'value');
  };
  await Promise.all(Array.from({ length: 64 }, work));
  client.close();
}

/** Writes until nothing comes behind the newest cut; resolves to the revision there. */
async function writeUntilCutAtTheEnd(member: Member): Promise<number> {
  const client = new EtcdClient(member.clientAddress);
  const lastIndex = async (): Promise<number> =>
    Number((await client.call(Maintenance.methods.status, {})).raftIndex);
  try {
    let cutIndex = 0;
    for (let attempt = 0; attempt < 100; attempt++) {
      const revision = await client.put('key/0', `attempt ${attempt}`);
      if ((await lastIndex()) <= cutIndex + SNAPSHOT_COUNT) continue;
      // A cut is due. An earlier one may still be running, and then ends before the last entry.
      cutIndex = await waitForCutAfter(member, cutIndex);
      if (cutIndex === (await lastIndex())) return revision;
    }
    throw new Error(`the log was never cut at its end:\n${member.output}`);
  } finally {
    client.close();
  }
}

function waitForCutAfter(member: Member, index: number): Promise<number> {
  return waitUntil(`a cut after entry ${index}`, () => {
    const saved = member.output.matchAll(/"saved snapshot to disk".*"snapshot-index":(\d+)/g);
    const newest = Number([...saved].at(-1)?.[1] ?? 0);
    return newest > index && newest;
  });
}
