import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { backendDirectory } from '../../src/base/layout.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';

test('a physical compaction is answered when its removals are durable, and touches no table', async (context) => {
  const member = await startMember(context);
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  const value = Buffer.alloc(500_000);
  for (const key of [...Array(30).keys(), 0, 29]) {
    await client.call(KV.methods.put, { key: Buffer.from(`${key}`), value });
  }
  await client.call(KV.methods.compact, { revision: 33, physical: true });
  await member.kill();
  const path = backendDirectory(member.dataDirectory);
  assert.doesNotMatch(readFileSync(join(path, 'LOG'), 'utf8'), /Compacting/);
  // Besides the one with the format, each table has the revisions of a full memtable.
  const tables = readdirSync(path).filter((name) => name.endsWith('.ldb'));
  assert.equal(tables.filter((name) => readFileSync(join(path, name)).length < 3e6).length, 1);
  const before = member.output.length;
  await member.start();
  await member.stop();
  assert.match(member.output.slice(before), /kvstore restored/);
  assert.doesNotMatch(member.output.slice(before), /scheduled compaction/);
});
