import assert from 'node:assert/strict';
import test from 'node:test';
import { openStorage } from '../../src/backup/index.js';
import { s3Error, startRelay } from './s3-relay.js';
import { startS3Server } from './s3-server.js';

const bytes = (text: string): Buffer => Buffer.from(text);
const CONFLICT = { outcome: 'conflict' };

test('conditional records in a bucket', async (t) => {
  const variables = await startS3Server(t);
  if (variables === undefined) return;
  const relay = await startRelay(t, variables);
  const storage = await openStorage('s3://backups/records', relay.variables);
  const records = storage.records ?? assert.fail('there are no records');
  const create = async (name: string): Promise<string> => {
    const result = await records.replace(name, bytes('first'), undefined);
    return result.outcome === 'replaced' ? result.version : assert.fail('a conflict');
  };

  await t.test('a record is created once, and replaced only at its version', async () => {
    assert.equal(await records.read('a'), undefined);
    const version = await create('a');
    assert.deepEqual(await records.read('a'), { bytes: bytes('first'), version });
    assert.deepEqual(await records.replace('a', bytes('again'), undefined), CONFLICT);
    const replaced = await records.replace('a', bytes('second'), version);
    assert.deepEqual(await records.replace('a', bytes('third'), version), CONFLICT);
    const stored = await records.read('a');
    assert.deepEqual(stored?.bytes, bytes('second'));
    assert.deepEqual(replaced, { outcome: 'replaced', version: stored?.version });
  });

  await t.test('of several writers at one version, one wins', async () => {
    const version = await create('b');
    const results = await Promise.all(
      [...'12345678'].map((text) => records.replace('b', bytes(text), version)),
    );
    assert.equal(results.filter(({ outcome }) => outcome === 'replaced').length, 1);
  });

  await t.test("Amazon's answers for a deleted record and for a race are conflicts", async () => {
    const version = await create('c');
    for (const answer of [s3Error(404, 'NoSuchKey'), s3Error(409, 'ConditionalRequestConflict')]) {
      relay.misbehave = () => answer;
      assert.deepEqual(await records.replace('c', bytes('second'), version), CONFLICT);
    }
    relay.misbehave = undefined;
  });

  await t.test('a lost answer is an error, and the write is not repeated', async () => {
    const version = await create('d');
    let calls = 0;
    relay.misbehave = async (call) => {
      calls++;
      await call.forward();
      return 'drop' as const;
    };
    await assert.rejects(records.replace('d', bytes('second'), version), /PutObject failed/);
    relay.misbehave = () => {
      calls++;
      return s3Error(503, 'SlowDown');
    };
    await assert.rejects(records.read('d'), /503 SlowDown/);
    assert.equal(calls, 2);
    relay.misbehave = undefined;
    assert.deepEqual((await records.read('d'))?.bytes, bytes('second'));
  });

  await t.test('a call that is never answered can be aborted', async () => {
    const aborting = new AbortController();
    relay.misbehave = () => {
      aborting.abort(new Error('too late'));
      return 'hang';
    };
    await assert.rejects(records.replace('e', bytes('x'), undefined, aborting.signal), /too late/);
    await assert.rejects(records.read('e', aborting.signal), /too late/);
  });
});
