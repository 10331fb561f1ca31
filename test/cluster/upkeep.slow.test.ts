/** Quotas, backups and defragmentation where there are several members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

const textAt = async (url: string): Promise<string> => (await fetch(url)).text();

test('a quota that is set at one member holds at all, for what was written through any', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const [first = assert.fail()] = cluster.members;
  await first.client.put('kvorum/quotas//a/', '{"bytes":3500}');
  for (const { client, name } of cluster.members) await client.put(`/a/${name}`, 'x'.repeat(1000));
  // This branch is never taken, but it must fit.
  const failure = [{ requestPut: { key: Buffer.from('/a/more'), value: Buffer.alloc(1000) } }];
  const isFull = (error: unknown): boolean => /database space exceeded/.test(String(error));
  for (const { client, name } of cluster.members) {
    await waitUntil(`the quota at ${name}`, () =>
      client.call(KV.methods.txn, { failure }).then(() => false, isFull),
    );
    await client.put('/a/small', '');
  }
});

test('a follower writes the backup, and all members tell how far behind it is', async (context) => {
  const flags = [`--backup-url=file://${temporaryDirectory(context)}`];
  const cluster = await Cluster.start(context, { size: 3, flags });
  const writtenBytes = (): Promise<number[]> =>
    Promise.all(
      cluster.members.map(async ({ clientAddress }) => {
        const metrics = await textAt(`http://${clientAddress}/metrics`);
        return Number(/^kvorum_backup_written_bytes_total (\S+)/m.exec(metrics)?.[1]);
      }),
    );
  const writerNow = async () => {
    const before = await writtenBytes();
    let place = -1;
    await waitUntil('a piece of the backup', async () => {
      await (await cluster.waitForLeader()).client.put('a', '1');
      place = (await writtenBytes()).findIndex((bytes, at) => bytes > (before[at] ?? 0));
      return place >= 0;
    });
    return cluster.members[place] ?? assert.fail();
  };
  // If the member that writes becomes the leader, it leaves the work to another.
  const writer = await writerNow();
  const targetId = writer.id;
  await (await cluster.waitForLeader()).client.call(Maintenance.methods.moveLeader, { targetId });
  await waitUntil(
    'a follower to write',
    async () => (await writerNow()) !== (await cluster.waitForLeader()),
  );
  for (const { clientAddress } of cluster.members) {
    assert.match(
      await textAt(`http://${clientAddress}/readyz?verbose`),
      /^\[\+\]backup .*\d+\.\d s behind/m,
    );
  }
});

test('a learner is defragmented', async (context) => {
  const cluster = await Cluster.start(context, { size: 1 });
  const learner = await cluster.add('learner', { isLearner: true });
  const { client } = await cluster.waitForLeader();
  // Less than a member frees by itself.
  const valueBytes = 100_000;
  for (let count = 0; count < 20; count++) await client.put('a', 'x'.repeat(valueBytes));
  const revision = (await client.call(KV.methods.deleteRange, { key: Buffer.from('a') })).header
    ?.revision;
  await client.call(KV.methods.compact, { revision: revision ?? 0, physical: true });
  const status = () => learner.client.call(Maintenance.methods.status, {});
  await waitUntil('the compaction at the learner', async () => {
    const { header, dbSizeInUse } = await status();
    return header?.revision === revision && dbSizeInUse < valueBytes;
  });
  assert.ok((await status()).dbSize > 20 * valueBytes);
  await learner.client.call(Maintenance.methods.defragment, {});
  await waitUntil('a smaller store', async () => (await status()).dbSize < 2 * valueBytes);
});
