/** A real member on a small file system. `test/server/space` has the clusters. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { statfsSync } from 'node:fs';
import { connect } from 'node:http2';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { mountedDirectory, remount } from '../support/tmpfs.js';
import { until, waitUntil } from '../support/wait.js';
import { memberOn } from './support/members.js';

const MIB = 2 ** 20;
const VALUE = Buffer.alloc(50_000, 'v');
const PUTS_PER_MB = 20;
const ALL = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };

async function start(context: TestContext, { sizeMib = 1000, hasWalDisk = false }) {
  const directory = mountedDirectory(context, `size=${sizeMib}m`);
  if (directory === undefined) return undefined;
  const flags = hasWalDisk
    ? [`--wal-dir=${temporaryDirectory(context)}/wal`, '--unsafe-no-fsync']
    : [];
  const member = await memberOn(context, join(directory, 'data'), flags);
  await member.start();
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const usedBytes = (): number => {
    const { blocks, bfree, bsize } = statfsSync(directory);
    return (blocks - bfree) * bsize;
  };
  let next = 0;
  let revision = 0;
  // The store writes after the answers, by tens of megabytes on a slow disk.
  const whenStored = () =>
    waitUntil('all values to reach the store', () => usedBytes() >= next * VALUE.length);
  return {
    member,
    client,
    whenStored,
    /** Scatters so many megabytes over a store of this size; resolves to the last revision. */
    async write(writtenMb: number, storeMb: number): Promise<number> {
      const put = () => ({
        requestPut: {
          key: Buffer.from(`${(next++ * 7919) % (storeMb * PUTS_PER_MB)}`),
          value: VALUE,
        },
      });
      for (let count = 0; count < writtenMb; count++) {
        const { header } = await client.call(KV.methods.txn, {
          success: Array.from({ length: PUTS_PER_MB }, put),
        });
        revision = header?.revision ?? 0;
      }
      return revision;
    },
    compact: (at = revision) => client.call(KV.methods.compact, { revision: at }),
    async leaveFree(freeMib: number): Promise<void> {
      await whenStored();
      remount(directory, `size=${usedBytes() + freeMib * MIB}`);
    },
  };
}

for (const hasWalDisk of [true, false]) {
  test(`updates that outrun freeing wait for it, with the WAL on ${hasWalDisk ? 'another' : 'the same'} disk`, async (context) => {
    const subject = await start(context, { hasWalDisk });
    if (subject === undefined) return;
    await subject.write(100, 100);
    await subject.leaveFree(75);
    for (let round = 0; round < 40; round++) {
      // Two sizes, so that the keys do not die in the order of their tables.
      await subject.write(4, 99 + (round % 2));
      await subject.compact();
    }
    const { count } = await subject.client.call(KV.methods.range, { ...ALL, countOnly: true });
    assert.equal(count, 100 * PUTS_PER_MB);
  });
}

for (const rewriter of ['defrag', 'a compaction']) {
  test(`beside a snapshot that is being read, ${rewriter} leaves the space to the writers`, async (context) => {
    const subject = await start(context, { hasWalDisk: true });
    if (subject === undefined) return;
    await subject.write(150, 150);
    const readRevision = await subject.write(70, 149);
    await subject.leaveFree(240);
    const session = connect(subject.member.clientUrl).on('error', () => {});
    context.after(() => session.destroy());
    const headers = {
      ':method': 'POST',
      ':path': Maintenance.methods.snapshot.path,
      'content-type': 'application/grpc',
    };
    await once(
      session
        .request(headers)
        .on('error', () => {})
        .end(Buffer.alloc(5)),
      'readable',
    );
    if (rewriter === 'defrag') await subject.client.call(Maintenance.methods.defragment, {});
    else await subject.compact();
    await subject.write(170, 150);
    if (rewriter === 'a compaction') {
      // A member looks at its dead records when clients write or compact. Now they surely crowd the disk.
      await subject.whenStored();
      await subject.compact(readRevision + 1);
      await until(() => subject.member.output.includes('a snapshot that is being read keeps it'));
    }
    const done = /finished defragment|freed the disk space/;
    assert.doesNotMatch(subject.member.output, done);
    session.destroy();
    await until(() => done.test(subject.member.output));
  });
}

for (const sizeMib of [24, 150]) {
  test(`data that outgrows ${sizeMib} MiB gets NOSPACE, which ends after a deletion and a compaction`, async (context) => {
    const subject = await start(context, { sizeMib });
    if (subject === undefined) return;
    const { client, member } = subject;
    await assert.rejects(subject.write(2 * sizeMib, 2 * sizeMib), /database space exceeded/);
    assert.equal((await client.call(Maintenance.methods.alarm, {})).alarms.length, 1);
    const { errors } = await client.call(Maintenance.methods.status, {});
    assert.match(errors.join(), /NOSPACE,this member's disk is full/);
    const { header, deleted } = await client.call(KV.methods.deleteRange, ALL);
    assert.ok(
      deleted / PUTS_PER_MB > 0.4 * sizeMib,
      `the WAL has left free space for only ${deleted} keys`,
    );
    await subject.compact(header?.revision);
    await until(() => member.output.includes('clearing the NOSPACE alarm'));
    await subject.write(2, 2);
  });
}
