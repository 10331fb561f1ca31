import assert from 'node:assert/strict';
import { KV, Watch, WatchRequest } from '../../../src/proto/generated/etcdserverpb.js';
import type { Cleanup } from '../../support/cleanup.js';
import type { EtcdClient } from '../../support/etcd-client.js';

const PUTS_PER_TXN = 100;

const ALL = { key: Buffer.from('key-'), rangeEnd: Buffer.from('key.') };

/**
 * Puts so many keys, `key-000000` and so on, whose values are in another order; nothing if all of them are there
 * already.
 */
export async function fillStore(client: EtcdClient, keys: number): Promise<void> {
  const { count } = await client.call(KV.methods.range, { ...ALL, countOnly: true });
  if (count === keys) return;
  for (let first = 0; first < keys; first += PUTS_PER_TXN) {
    const success = Array.from({ length: PUTS_PER_TXN }, (_, index) => {
      const number = first + index;
      const key = Buffer.from(`key-${String(number).padStart(6, '0')}`);
      const value = Buffer.from(`value-${(number * 7919) % keys}`);
      return { requestPut: { key, value } };
    });
    await client.call(KV.methods.txn, { success });
  }
}

/** Opens so many watches of one key on one stream. Returns a function that puts it and waits for all events. */
export async function watchOneKey(cleanup: Cleanup, client: EtcdClient, watches: number) {
  const stream = client.grpc.bidirectional(Watch.methods.watch.path);
  cleanup.after(() => stream.cancel());
  const receive = async (count: number): Promise<void> =>
    assert.ok(await stream.until(() => stream.received.length >= count, 60_000));
  const create = WatchRequest.encode({ createRequest: { key: Buffer.from('seen') } });
  for (let made = 1; made <= watches; made++) {
    stream.send(create);
    // The server hears a client only while that reads its answers.
    if (made % 1000 === 0 || made === watches) await receive(made);
  }
  return async (): Promise<void> => {
    const before = stream.received.length;
    await client.put('seen', '1');
    await receive(before + watches);
  };
}
