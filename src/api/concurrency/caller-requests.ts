import { GrpcCode, RpcError } from '../../base/errors.js';
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  DeleteRangeRequest,
  LeaseGrantRequest,
  type RequestOp,
  TxnRequest,
} from '../../proto/generated/etcdserverpb.js';
import { type Requester, RequestKind } from '../../proto/internal-request.js';
import type { Init } from '../../proto/wire.js';
import {
  type ApplyResult,
  type ClientCall,
  type KvorumServer,
  leaseGrantCost,
  type ProposalCallback,
  type TxnResult,
  txnCost,
} from '../../server/index.js';
import type { CallContext } from '../../transport/index.js';
import { checkDeleteRangeRequest, checkTxnRequest } from '../kv/kv-validation.js';
import type { LeaseLimit } from '../limits/replicated.js';
import type { Line } from './line.js';

/** Time to live of the lease that is created for a lock or candidate whose client did not supply one. */
const OWN_LEASE_SECONDS = 60;

/** The condition of a transaction: the key must have this create revision; 0 means that it must not exist. */
export interface ExpectedKey {
  readonly key: Buffer;
  readonly createRevision: number;
}

interface Sender {
  readonly requester: Requester;
  readonly call?: ClientCall | undefined;
}

/**
 * The reads and writes of Lock and Election for one caller, with the caller's permissions. etcd uses an
 * internal client here, which recognises errors only by their text, so callers receive them with the code
 * Unknown.
 */
export class CallerRequests {
  readonly #server: KvorumServer;
  readonly #caller: Requester;
  readonly #call: ClientCall | undefined;

  /**
   * Writes need `call`. One that was lost with a leader is not repeated after that call is over: the client may have
   * taken or released the lock at another member since.
   * @throws RpcError if the call's token is not valid
   */
  constructor(server: KvorumServer, context: CallContext, call?: ClientCall) {
    this.#call = call;
    this.#server = server;
    this.#caller = withInnerErrors(() => server.callers.of(context));
  }

  /**
   * The caller with its current permissions. A call may wait for longer than its token is valid, and users
   * and roles may change meanwhile.
   */
  get #requester(): Requester {
    const { userName, authRevision } = this.#caller;
    return authRevision === 0
      ? this.#caller
      : { userName, authRevision: this.#server.auth.revision };
  }

  get #sender(): Sender {
    return { requester: this.#requester, call: this.#call };
  }

  /** Runs `then` if the key is as expected, otherwise `otherwise`. */
  txn(
    expected: ExpectedKey,
    then: Init<RequestOp>[],
    otherwise: Init<RequestOp>[] = [],
  ): Promise<TxnResult> {
    return this.#txn(expected, then, otherwise, this.#sender);
  }

  /**
   * Deletes a key that was written for the caller. This works even if the caller has lost all permissions
   * since, or has given up. As in etcd, it waits for a leader but is not repeated: each delay makes it likelier that
   * the client has won with that key at another member.
   */
  async takeBack(written: ExpectedKey): Promise<void> {
    const { key } = written;
    const sender = { requester: this.#server.auth.ownRequester, call: { isSentOnce: true } };
    await this.#txn(written, [{ requestDeleteRange: { key } }], [], sender);
  }

  /**
   * Like {@link takeBack}, but repeated if a leader loses it. It spares the first key of the line, the only one that can
   * have won. Use it only if no member runs etcd, where a call can win although its key was deleted while it waited.
   */
  async takeBackUnlessFirst(written: ExpectedKey, line: Line): Promise<void> {
    const { key, createRevision } = written;
    const noneIsOlder = {
      ...line.request,
      result: CompareResult.GREATER,
      target: CompareTarget.CREATE,
      createRevision: createRevision - 1,
    };
    const requestTxn = { compare: [noneIsOlder], failure: [{ requestDeleteRange: { key } }] };
    const sender = { requester: this.#server.auth.ownRequester, call: this.#call };
    await this.#txn(written, [{ requestTxn }], [], sender);
  }

  /** Deletes a key and returns the revision after that. */
  async delete(key: Buffer): Promise<number> {
    const request = DeleteRangeRequest.encode({ key });
    withInnerErrors(() => checkDeleteRangeRequest(DeleteRangeRequest.decode(request)));
    return (await this.#propose(RequestKind.deleteRange, request)).revision;
  }

  /**
   * Returns the given lease, or creates one if there is none. The server does not keep the new lease alive.
   */
  async leaseOrNew(lease: bigint, limit: LeaseLimit): Promise<bigint> {
    if (lease !== 0n) return lease;
    withInnerErrors(() => this.#server.access.checkKnown(this.#requester));
    await this.#makeSpace(leaseGrantCost, () => {});
    const id = this.#server.newLeaseId();
    const body = LeaseGrantRequest.encode({ ttl: OWN_LEASE_SECONDS, id });
    const release = withInnerErrors(() => limit.reserve(id));
    await this.#propose(RequestKind.leaseGrant, body).finally(release);
    return id;
  }

  /** Resolves once the store holds every write that was acknowledged before the call. */
  upToDate(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.linearizableRead((error) => {
        if (error === null) resolve();
        else reject(innerError(error));
      });
    });
  }

  /** @throws RpcError unless the caller may read all keys of the queue */
  checkReader(line: Line): void {
    withInnerErrors(() => this.#server.access.checkRange(this.#requester, line.request));
  }

  async #txn(
    { key, createRevision }: ExpectedKey,
    success: Init<RequestOp>[],
    failure: Init<RequestOp>[],
    sender: Sender,
  ): Promise<TxnResult> {
    const { requester } = sender;
    const compare = [
      { result: CompareResult.EQUAL, target: CompareTarget.CREATE, key, createRevision },
    ];
    const body = TxnRequest.encode({ compare, success, failure });
    const request = TxnRequest.decode(body);
    withInnerErrors(() => {
      checkTxnRequest(request, this.#server.options.maxTxnOps);
      this.#server.access.checkKnown(requester);
      if (success.some(({ requestPut }) => requestPut !== undefined)) {
        this.#checkQuotas(request, requester);
      }
    });
    await this.#makeSpace(txnCost(request), () => {
      this.#server.access.checkTxn(requester, request);
    });
    const result = await this.#propose(RequestKind.txn, body, sender);
    if (result.kind !== 'txn') throw new Error(`a transaction gave a result of ${result.kind}`);
    return result;
  }

  /** A caller without permission for the write gets that error, so that the quotas of others stay hidden. */
  #checkQuotas(request: TxnRequest, requester: Requester): void {
    const { tenantQuotas, access } = this.#server;
    try {
      tenantQuotas.checkTxn(requester, request);
    } catch (error) {
      access.checkTxn(requester, request);
      throw error;
    }
  }

  /** Raises an alarm that stops all writes if there is no space, and `check` does not refuse the request anyway. */
  async #makeSpace(costBytes: number, check: () => void): Promise<void> {
    if (this.#server.quota.hasSpaceFor(costBytes)) return;
    withInnerErrors(check);
    await this.#server.spaceAlarm.raise();
    throw innerError(this.#server.quota.refusal());
  }

  #propose(
    kind: RequestKind,
    body: Buffer,
    { requester, call }: Sender = this.#sender,
  ): Promise<ApplyResult> {
    return new Promise((resolve, reject) => {
      const applied: ProposalCallback = (error, result) => {
        if (result !== undefined) resolve(result);
        else reject(innerError(error ?? new Error('a request was applied without a result')));
      };
      this.#server.propose(kind, body, requester, applied, call);
    });
  }
}

/** Converts an error to the form in which etcd's internal client returns it. */
export function innerError(error: Error): RpcError {
  const explanation = error instanceof RpcError ? error.explanation : undefined;
  return new RpcError(GrpcCode.unknown, error.message, explanation);
}

export function withInnerErrors<Result>(act: () => Result): Result {
  try {
    return act();
  } catch (error) {
    throw error instanceof Error ? innerError(error) : error;
  }
}
