import { type Compare as CompareMessage, KV } from '../../../src/proto/generated/etcdserverpb.js';
import type { KeyValue } from '../../../src/proto/generated/mvccpb.js';
import type { Init } from '../../../src/proto/wire.js';
import type { EtcdClient } from '../etcd-client.js';
import type { GrpcCallOptions } from '../grpc.js';
import { type Answer, type Compare, isPut, type Request, type Write } from './operations.js';
import { storedValue } from './revisions.js';
import { bytesOf } from './values.js';

const COMPARE_EQUAL = 0;
const COMPARE_VERSION = 0;
const COMPARE_VALUE = 3;

/** Sends a request as the simplest RPC that says it. Throws `GrpcError`. */
export async function send(
  client: Pick<EtcdClient, 'call'>,
  { compares, writes, reads, isSerializable }: Request,
  options: GrpcCallOptions,
): Promise<Answer> {
  const rangeOf = (key: string) => ({ key: Buffer.from(key), serializable: isSerializable });
  const [[write], [key]] = [writes, reads];
  const isSingle = compares.length + writes.length + reads.length === 1;
  if (isSingle && write && isPut(write)) {
    return answerOf(await client.call(KV.methods.put, putOf(write), options));
  }
  if (isSingle && write) {
    const response = await client.call(KV.methods.deleteRange, deleteOf(write), options);
    return { ...answerOf(response), deletedKeys: response.deleted };
  }
  if (isSingle && key !== undefined) {
    const response = await client.call(KV.methods.range, rangeOf(key), options);
    return answerOf(response, reads, [response.kvs[0]]);
  }
  const read = (of: string) => ({ requestRange: rangeOf(of) });
  const change = (each: Write) =>
    isPut(each) ? { requestPut: putOf(each) } : { requestDeleteRange: deleteOf(each) };
  const comparedKeys = compares.map((compare) => compare.key);
  const txn = {
    compare: compares.map(compareOf),
    success: [...writes.map(change), ...reads.map(read)],
    failure: comparedKeys.map(read),
  };
  const response = await client.call(KV.methods.txn, txn, options);
  const { succeeded, responses } = response;
  const kvs = responses.map(({ responseRange }) => responseRange?.kvs[0]);
  const deletedKeys = responses.reduce(
    (sum, of) => sum + (of.responseDeleteRange?.deleted ?? 0),
    0,
  );
  return { ...answerOf(response, succeeded ? reads : comparedKeys, kvs), succeeded, deletedKeys };
}

function answerOf(
  { header }: { header: { revision: number } | undefined },
  keys: readonly string[] = [],
  kvs: readonly (KeyValue | undefined)[] = [],
): Answer {
  const read = new Map(keys.map((key, index) => [key, kvs[index] && storedValue(kvs[index])]));
  return { revision: header?.revision ?? 0, succeeded: true, deletedKeys: 0, read };
}

function compareOf({ key, value }: Compare): Init<CompareMessage> {
  const result = COMPARE_EQUAL;
  return value === undefined
    ? { key: Buffer.from(key), result, target: COMPARE_VERSION, version: 0 }
    : { key: Buffer.from(key), result, target: COMPARE_VALUE, value: bytesOf(value) };
}

function putOf({ key, value = '', lease = 0n }: Write) {
  return { key: Buffer.from(key), value: bytesOf(value), lease };
}

function deleteOf({ key, end = '' }: Write) {
  return { key: Buffer.from(key), rangeEnd: Buffer.from(end) };
}
