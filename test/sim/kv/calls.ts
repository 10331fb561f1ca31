/** The ways in which a request of the KV service reaches a member. All reject with `GrpcError`. */
import assert from 'node:assert/strict';
import { GrpcCode } from '../../../src/base/errors.js';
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
import type { CallOptions, SimClient } from '../client.js';
import type { Scheduler } from '../scheduler.js';

export const TIMEOUT = { timeoutMs: 1000 };
/** A learner answers nobody, and a read ends when users or roles change. */
const ASK_AGAIN = /not supported for learner|revision of auth store is old/;
const NO_RESPONSE = {
  responseRange: undefined,
  responsePut: undefined,
  responseDeleteRange: undefined,
  responseTxn: undefined,
};

export async function callUnary(
  client: SimClient,
  op: RequestOp,
  options: CallOptions = TIMEOUT,
): Promise<ResponseOp> {
  const { range, put, deleteRange, txn } = KV.methods;
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = op;
  if (requestRange)
    return { ...NO_RESPONSE, responseRange: await client.call(range, requestRange, options) };
  if (requestPut)
    return { ...NO_RESPONSE, responsePut: await client.call(put, requestPut, options) };
  if (requestDeleteRange) {
    const responseDeleteRange = await client.call(deleteRange, requestDeleteRange, options);
    return { ...NO_RESPONSE, responseDeleteRange };
  }
  return { ...NO_RESPONSE, responseTxn: await client.call(txn, requestTxn as TxnRequest, options) };
}

/** A call with one request and any number of messages in return. It reads none in the first `pauseMs`. */
export function callForMessages(
  client: SimClient,
  path: string,
  request: Buffer,
  { timeoutMs, pauseMs = 0 }: { readonly timeoutMs: number; readonly pauseMs?: number },
  scheduler: Scheduler,
): Promise<Buffer[]> {
  const messages: Buffer[] = [];
  return new Promise((resolve, reject) => {
    const stream = client.open(path, {
      take: (message) => messages.push(message),
      ended(reason, code) {
        if (reason === '') resolve(messages);
        else reject(new GrpcError(ASK_AGAIN.test(reason) ? GrpcCode.unavailable : code, reason));
      },
    });
    stream?.send(request);
    stream?.halfClose();
    if (pauseMs > 0) stream?.stopReading();
    scheduler.after(pauseMs, () => stream?.goOnReading());
    scheduler.after(stream ? timeoutMs : 0, () => {
      stream?.cancel();
      reject(new GrpcError(GrpcCode.deadlineExceeded, 'deadline exceeded'));
    });
  });
}

/** Joins the chunks of RangeStream. */
export async function callStream(
  client: SimClient,
  request: RangeRequest,
  pauseMs: number,
  scheduler: Scheduler,
): Promise<ResponseOp> {
  const { path } = KV.methods.rangeStream;
  const options = { ...TIMEOUT, pauseMs };
  const messages = await callForMessages(
    client,
    path,
    RangeRequest.encode(request),
    options,
    scheduler,
  );
  const chunks = messages.map(
    (bytes) => RangeStreamResponse.decode(bytes).rangeResponse as RangeResponse,
  );
  assert.equal(
    chunks.findIndex(({ header }) => header),
    chunks.length - 1,
    'the last chunk has the header',
  );
  const joined = Buffer.concat(chunks.map((chunk) => RangeResponse.encode(chunk)));
  return { ...NO_RESPONSE, responseRange: RangeResponse.decode(joined) };
}
