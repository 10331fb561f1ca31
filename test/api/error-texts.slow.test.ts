/** Go's client knows an error by its exact text, so a cause that etcd lacks is told beside it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Lock } from '../../src/proto/generated/v3lockpb.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';

const NO_SPACE = 'etcdserver: mvcc: database space exceeded';

for (const transport of ['native', 'grpc-js']) {
  test(`limits that etcd lacks are reported with its texts (${transport})`, async (t) => {
    const limits = ['--quota-memory-bytes=16Mi', '--max-waiting-lock-bytes=100'];
    const member = await startMember(t, {
      flags: [...limits, `--experimental-grpc-transport=${transport}`],
    });
    const client = new EtcdClient(member.clientAddress);
    t.after(() => client.close());
    const lock = (name: string) => client.call(Lock.methods.lock, { name: Buffer.from(name) });
    await assert.rejects(lock('n'.repeat(101)), {
      details: 'etcdserver: too many requests',
      message: /--max-waiting-lock-bytes/,
    });

    const fill = async (): Promise<void> => {
      for (let count = 0; count < 100; count++) await client.put(`${count}`.padEnd(1e6, 'k'), '');
    };
    await assert.rejects(fill, { details: NO_SPACE });
    const cause = /--quota-memory-bytes/;
    await assert.rejects(client.put('k', ''), { code: 8, details: NO_SPACE, message: cause });
    await assert.rejects(lock('l'), { details: NO_SPACE, message: cause });
    const answer = await fetch(`${member.clientUrl}/v3/kv/put`, {
      method: 'POST',
      body: '{"key":"YQ=="}',
    });
    assert.deepEqual(await answer.json(), { code: 8, message: NO_SPACE });
    assert.match(answer.headers.get('kvorum-details') ?? '', cause);
    assert.match((await client.call(Maintenance.methods.status, {})).errors.join(), cause);
    assert.match(member.output, /refused a request.*--max-waiting-lock-bytes/);
  });
}
