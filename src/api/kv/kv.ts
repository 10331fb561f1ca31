import type { Clock } from '../../base/clock.js';
import { EtcdError } from '../../base/errors.js';
import type { Histogram } from '../../base/metrics.js';
import { RecordStream } from '../../mvcc/index.js';
import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  KV,
  PutRequest,
  RangeRequest,
  TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { type Requester, RequestKind } from '../../proto/internal-request.js';
import {
  comparesTooMuch,
  isReadOnlyTxn,
  isSerializableTxn,
  type KvorumServer,
  type ProposalCallback,
  putCost,
  readTxn,
  type StreamedRange,
  streamRange,
  type TxnResult,
  txnCost,
} from '../../server/index.js';
import type { CallContext, Message, Responder, RpcMethod } from '../../transport/index.js';
import type { ResponseHeaders } from '../response-header.js';
import { directUnary, refuse } from '../rpc.js';
import { keepsTooMuch } from './kept-values.js';
import { deleteRangeResponse, putResponse, rangeResponse, txnResponse } from './kv-responses.js';
import {
  checkDeleteRangeRequest,
  checkPutRequest,
  checkRangeRequest,
  checkTxnRequest,
} from './kv-validation.js';
import { checkForOlderMembers } from './older-members.js';
import { checkRangeRead, checkTxn, refuseIfRightsChange } from './permitted-read.js';
import { rangeStreamMethod } from './range-stream.js';

/** The KV service. */
export function kvMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  clock: Clock,
): RpcMethod[] {
  const { range, put, deleteRange, txn, compact } = KV.methods;
  const handlers = new KvHandlers(server, headers, clock);
  return [
    directUnary(range.path, 'byKey', (bytes, responder, context) =>
      handlers.range(bytes, responder, context),
    ),
    rangeStreamMethod(server, headers, clock),
    directUnary(put.path, 'byKey', (bytes, responder, context) =>
      handlers.put(bytes, responder, context),
    ),
    directUnary(deleteRange.path, 'byKey', (bytes, responder, context) =>
      handlers.deleteRange(bytes, responder, context),
    ),
    directUnary(txn.path, 'byKey', (bytes, responder, context) =>
      handlers.txn(bytes, responder, context),
    ),
    directUnary(compact.path, 'admin', (bytes, responder, context) =>
      handlers.compact(bytes, responder, context),
    ),
  ];
}

/** Each handler may throw, which refuses the call. */
class KvHandlers {
  readonly #server: KvorumServer;
  readonly #headers: ResponseHeaders;
  readonly #clock: Clock;

  constructor(server: KvorumServer, headers: ResponseHeaders, clock: Clock) {
    this.#clock = clock;
    this.#server = server;
    this.#headers = headers;
  }

  range(bytes: Buffer, responder: Responder, context: CallContext): void {
    const request = RangeRequest.decode(bytes);
    checkRangeRequest(request);
    if (request.serializable) {
      this.#answerRange(request, responder, context);
      return;
    }
    this.#server.linearizableRead((error) => {
      if (error !== null) refuse(responder, error);
      else this.#answerRange(request, responder, context);
    });
  }

  #answerRange(request: RangeRequest, responder: Responder, context: CallContext): void {
    const server = this.#server;
    try {
      checkRangeRead(server, request, context);
      const read = this.#timedRange(request);
      const reader = read instanceof Promise ? refuseIfRightsChange(server, responder) : responder;
      answerRead(reader, this.#headers, read, rangeResponse);
      if (asksForRevision(request, read))
        server.store.reportProgressToReader(request.key, context.client);
    } catch (error) {
      refuse(responder, error);
    }
  }

  #timedRange(request: RangeRequest): StreamedRange | Promise<StreamedRange> {
    const { store, metrics } = this.#server;
    const startMs = this.#clock.nowMs();
    try {
      const read = streamRange(store, request);
      if (read instanceof Promise) {
        read.then(
          () => this.#observe(metrics.ranges, startMs),
          () => this.#observe(metrics.failedRanges, startMs),
        );
      } else this.#observe(metrics.ranges, startMs);
      return read;
    } catch (error) {
      this.#observe(metrics.failedRanges, startMs);
      throw error;
    }
  }

  #observe(histogram: Histogram, startMs: number): void {
    histogram.observe((this.#clock.nowMs() - startMs) / 1000);
  }

  put(bytes: Buffer, responder: Responder, context: CallContext): void {
    const server = this.#server;
    const request = PutRequest.decode(bytes);
    const checkAll = (): void => {
      checkPutRequest(request);
      server.access.checkPut(server.callers.of(context), request);
      server.tenantQuotas.checkPut(server.callers.of(context), request);
    };
    if (!this.#hasSpace(putCost(request), responder, checkAll)) return;
    checkPutRequest(request);
    this.#checkQuotas(context, {
      limits: (quotas, caller) => quotas.checkPut(caller, request),
      permissions: (access, caller) => access.checkPut(caller, request),
    });
    const applied: ProposalCallback = (error, result) => {
      if (result?.kind !== 'put') refuse(responder, failureOf(error));
      else responder.respond(null, putResponse(this.#headers, result));
    };
    server.propose(RequestKind.put, bytes, server.callers.of(context), applied, responder);
  }

  deleteRange(bytes: Buffer, responder: Responder, context: CallContext): void {
    const server = this.#server;
    const request = DeleteRangeRequest.decode(bytes);
    checkDeleteRangeRequest(request);
    this.#checkQuotas(context, {
      limits: (quotas, caller) => quotas.checkDelete(caller, request.key),
      permissions: (access, caller) => access.checkDeleteRange(caller, request),
    });
    const applied: ProposalCallback = (error, result) => {
      if (result?.kind !== 'deleteRange') refuse(responder, failureOf(error));
      else answer(responder, this.#headers, result, deleteRangeResponse);
    };
    server.propose(RequestKind.deleteRange, bytes, server.callers.of(context), applied, responder);
  }

  txn(bytes: Buffer, responder: Responder, context: CallContext): void {
    const server = this.#server;
    const request = TxnRequest.decode(bytes);
    const checkAll = (): void => {
      checkTxnRequest(request, server.options.maxTxnOps);
      server.access.checkTxn(server.callers.of(context), request);
      server.tenantQuotas.checkTxn(server.callers.of(context), request);
    };
    if (!this.#hasSpace(txnCost(request), responder, checkAll)) return;
    checkTxnRequest(request, server.options.maxTxnOps);
    if (isReadOnlyTxn(request)) {
      this.#readOnlyTxn(request, responder, context);
      return;
    }
    this.#checkQuotas(context, {
      limits: (quotas, caller) => quotas.checkTxn(caller, request),
      permissions: (access, caller) => access.checkTxn(caller, request),
    });
    // These limits depend on the stored data, so only callers who may read and write it may learn
    // of them.
    const refuseAs = (name: 'TooManyOps' | 'RequestTooLarge'): never => {
      checkTxn(server, request, context);
      throw new EtcdError(name);
    };
    if (comparesTooMuch(server.store, request)) refuseAs('TooManyOps');
    const isTooLarge = keepsTooMuch(server.store, request);
    if (isTooLarge === false) {
      this.#checkAndProposeTxn(request, bytes, responder, context);
      return;
    }
    Promise.resolve(isTooLarge)
      .then((refuses) => {
        if (refuses) refuseAs('RequestTooLarge');
        this.#checkAndProposeTxn(request, bytes, responder, context);
      })
      .catch((error: unknown) => refuse(responder, error));
  }

  #checkAndProposeTxn(
    request: TxnRequest,
    bytes: Buffer,
    responder: Responder,
    context: CallContext,
  ): void {
    const checked = checkForOlderMembers(this.#server, request, context);
    if (checked === undefined) {
      this.#proposeTxn(bytes, responder, context);
      return;
    }
    checked
      .then(() => this.#proposeTxn(bytes, responder, context))
      .catch((error: unknown) => refuse(responder, error));
  }

  #proposeTxn(bytes: Buffer, responder: Responder, context: CallContext): void {
    const server = this.#server;
    const applied: ProposalCallback = (error, result) => {
      if (result?.kind !== 'txn') refuse(responder, failureOf(error));
      else answer(responder, this.#headers, result, txnResponse);
    };
    server.propose(RequestKind.txn, bytes, server.callers.of(context), applied, responder);
  }

  #readOnlyTxn(request: TxnRequest, responder: Responder, context: CallContext): void {
    const server = this.#server;
    const read = (error: Error | null): void => {
      if (error !== null) {
        refuse(responder, error);
        return;
      }
      try {
        checkTxn(server, request, context);
        const result = readTxn(server.store, request);
        const reader =
          result instanceof Promise ? refuseIfRightsChange(server, responder) : responder;
        answerRead(reader, this.#headers, result, txnResponse);
      } catch (failure) {
        refuse(responder, failure);
      }
    };
    if (isSerializableTxn(request)) read(null);
    else server.linearizableRead(read);
  }

  compact(bytes: Buffer, responder: Responder, context: CallContext): void {
    const server = this.#server;
    const request = CompactionRequest.decode(bytes);
    const applied: ProposalCallback = (error, result) => {
      if (result?.kind !== 'compaction') {
        refuse(responder, failureOf(error));
        return;
      }
      const response = CompactionResponse.encode({
        header: this.#headers.message(result.revision),
      });
      if (!request.physical) {
        responder.respond(null, response);
        return;
      }
      result.physicallyDone.then(
        () => responder.respond(null, response),
        (failure: unknown) => refuse(responder, failure),
      );
    };
    server.propose(RequestKind.compaction, bytes, server.callers.of(context), applied, responder);
  }

  /**
   * Returns false if the store has no space for the write. The call is then refused, after the NOSPACE alarm is
   * raised. The alarm stops all writes, so only a write that `check` would accept may raise it.
   */
  #hasSpace(costBytes: number, responder: Responder, check: () => void): boolean {
    const server = this.#server;
    if (server.quota.hasSpaceFor(costBytes)) return true;
    check();
    const refusal = server.quota.refusal();
    void server.spaceAlarm.raise().then(() => refuse(responder, refusal));
    return false;
  }

  /**
   * Refuses a write that exceeds the quota of a tenant. A caller without permission for the write gets that error
   * instead, so that the quotas and sizes of others stay hidden.
   */
  #checkQuotas(
    context: CallContext,
    checks: {
      readonly limits: (quotas: KvorumServer['tenantQuotas'], caller: Requester) => void;
      readonly permissions: (access: KvorumServer['access'], caller: Requester) => void;
    },
  ): void {
    const { tenantQuotas, auth, access, callers } = this.#server;
    const caller = callers.of(context);
    // Unauthorized callers must not be able to cause the work of checking many quotas.
    if (auth.isEnabled) access.checkKnown(caller);
    try {
      checks.limits(tenantQuotas, caller);
    } catch (error) {
      if (auth.isEnabled) checks.permissions(access, caller);
      throw error;
    }
  }
}

/**
 * How kube-apiserver 1.31 to 1.38 reads the current revision (`GetCurrentResourceVersion` in k8s.io/apiserver): it
 * gets one key that does not exist, with a limit of 1. Some clients send every get like that, so `ReadProgress`
 * also looks at the watch.
 */
function asksForRevision(
  request: RangeRequest,
  read: StreamedRange | Promise<StreamedRange>,
): boolean {
  if (request.limit !== 1 || read instanceof Promise || read.count > 0) return false;
  return request.rangeEnd.length === 0 && request.revision === 0 && !request.serializable;
}

/** A result of another kind than requested can only be an error. */
function failureOf(error: Error | null): Error {
  return error ?? new Error('the request was applied with an unexpected result');
}

/** Responds with the result of a read, now or when it is available. */
function answerRead<T extends TxnResult | StreamedRange>(
  responder: Responder,
  headers: ResponseHeaders,
  result: T | Promise<T>,
  encode: (headers: ResponseHeaders, result: T) => Message,
): void {
  if (result instanceof Promise) {
    result.then(
      (late) => answerRead(responder, headers, late, encode),
      (error: unknown) => refuse(responder, error),
    );
    return;
  }
  answer(responder, headers, result, encode);
  // A transport that sends the records has retained them by now.
  const records = result.kind === 'range' ? result.records : result.stream;
  if (records instanceof RecordStream) records.release();
}

function answer<T>(
  responder: Responder,
  headers: ResponseHeaders,
  result: T,
  encode: (headers: ResponseHeaders, result: T) => Message,
): void {
  let response: Message | undefined;
  try {
    response = encode(headers, result);
  } catch (error) {
    refuse(responder, error);
  }
  if (response !== undefined) responder.respond(null, response);
}
