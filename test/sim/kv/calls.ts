/** The ways in which a request of the KV service reaches a member. All reject with `GrpcError`. */
import assert from 'node:assert/strict';
import { EtcdError, GrpcCode } from '../../../src/base/errors.js';
import {
  KV,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
} from '../../../src/proto/generated/etcdserverpb.js';
import { GrpcError } from '../../support/grpc.js';
import type { SimClient } from '../client.js';
import type { Scheduler } from '../scheduler.js';

export const TIMEOUT = { timeoutMs: 1000 };
const NO_RESPONSE = {
  responseRange: undefined,
  responsePut: undefined,
  responseDeleteRange: undefined,
  responseTxn: undefined,
};

export async function callUnary(client: SimClient, op: RequestOp): Promise<ResponseOp> {
  const { range, put, deleteRange, txn } = KV.methods;
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = op;
  if (requestRange)
    return { ...NO_RESPONSE, responseRange: await client.call(range, requestRange, TIMEOUT) };
  if (requestPut)
    return { ...NO_RESPONSE, responsePut: await client.call(put, requestPut, TIMEOUT) };
  if (requestDeleteRange) {
    const responseDeleteRange = await client.call(deleteRange, requestDeleteRange, TIMEOUT);
    return { ...NO_RESPONSE, responseDeleteRange };
  }
  return { ...NO_RESPONSE, responseTxn: await client.call(txn, requestTxn as TxnRequest, TIMEOUT) };
}

/** Joins the chunks of RangeStream. It reads none in the first `pauseMs`. */
export async function callStream(
  client: SimClient,
  request: RangeRequest,
  pauseMs: number,
  scheduler: Scheduler,
): Promise<ResponseOp> {
  const chunks: RangeResponse[] = [];
  await new Promise<void>((resolve, reject) => {
    const stream = client.open(KV.methods.rangeStream.path, {
      take: (bytes) =>
        chunks.push(RangeStreamResponse.decode(bytes).rangeResponse as RangeResponse),
      ended(reason, code) {
        // A learner answers nobody; a client goes to another member then.
        const isLearner = reason === new EtcdError('NotSupportedForLearner').message;
        if (reason === '') resolve();
        else reject(new GrpcError(isLearner ? GrpcCode.unavailable : code, reason));
      },
    });
    stream?.send(RangeRequest.encode(request));
    stream?.halfClose();
    if (pauseMs > 0) stream?.stopReading();
    scheduler.after(pauseMs, () => stream?.goOnReading());
    scheduler.after(stream ? TIMEOUT.timeoutMs : 0, () => {
      stream?.cancel();
      reject(new GrpcError(GrpcCode.deadlineExceeded, 'deadline exceeded'));
    });
  });
  assert.equal(
    chunks.findIndex(({ header }) => header),
    chunks.length - 1,
    'the last chunk has the header',
  );
  const joined = Buffer.concat(chunks.map((chunk) => RangeResponse.encode(chunk)));
  return { ...NO_RESPONSE, responseRange: RangeResponse.decode(joined) };
}
