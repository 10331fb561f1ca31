import { EtcdError } from '../base/errors.js';
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequest,
  Auth,
  Cluster,
  KV,
  Lease,
  Maintenance,
  RangeRequest,
  TxnRequest,
  Watch,
} from '../proto/generated/etcdserverpb.js';
import { Health } from '../proto/generated/grpc_health_v1.js';
import { Inspect } from '../proto/generated/kvorumpb.js';
import { isReadOnlyTxn } from '../server/index.js';
import type { RpcMethod, StreamReceiver, UnaryMethod } from '../transport/index.js';

/** The methods that every learner serves, in addition to serializable Range. */
const SERVED: ReadonlySet<string> = new Set([
  Maintenance.methods.status.path,
  Inspect.methods.findings.path,
  Maintenance.methods.snapshot.path,
  // etcd's learners refuse this one, so `defrag --cluster` fails there.
  Maintenance.methods.defragment.path,
]);
/** Further methods that a learner serves with `--learner-reads`. */
const READS: ReadonlySet<string> = new Set([
  KV.methods.range.path,
  KV.methods.rangeStream.path,
  Watch.methods.watch.path,
  Lease.methods.leaseTimeToLive.path,
  Lease.methods.leaseLeases.path,
  Cluster.methods.memberList.path,
  Maintenance.methods.hash.path,
  Maintenance.methods.hashKv.path,
  // Without a login, users with passwords could read nothing.
  Auth.methods.authenticate.path,
  Auth.methods.authStatus.path,
  ...Object.values(Health.methods).map(({ path }) => path),
  ...Object.values(Inspect.methods).map(({ path }) => path),
]);

export interface LearnerGateOptions {
  /**
   * Whether a learner also serves linearizable reads and watches. For these it asks the leader for the read
   * index.
   */
  readonly servesReads: boolean;
}

/**
 * A learner serves only some methods. While `isLearner` returns true, all others are refused.
 */
export function gateLearner(
  methods: readonly RpcMethod[],
  isLearner: () => boolean,
  { servesReads }: LearnerGateOptions,
): RpcMethod[] {
  return methods.map((method) => {
    if (SERVED.has(method.path) || (servesReads && READS.has(method.path))) return method;
    if (method.kind === 'unary') return gateUnary(method, isLearner, servesReads);
    return {
      ...method,
      open(call) {
        if (!isLearner()) return method.open(call);
        call.end(new EtcdError('NotSupportedForLearner'));
        return IGNORING_RECEIVER;
      },
    };
  });
}

function gateUnary(
  method: UnaryMethod,
  isLearner: () => boolean,
  servesReads: boolean,
): UnaryMethod {
  return {
    ...method,
    handle(request, context, responder) {
      const isServed = !isLearner() || isServedRequest(method.path, request, servesReads);
      if (isServed) method.handle(request, context, responder);
      else responder.respond(new EtcdError('NotSupportedForLearner'));
    },
  };
}

/**
 * Whether a learner serves this request, although it does not serve all requests of the method. A malformed
 * request is passed on; its handler refuses it.
 */
function isServedRequest(path: string, request: Buffer, servesReads: boolean): boolean {
  try {
    if (path === KV.methods.range.path) return RangeRequest.decode(request).serializable;
    if (!servesReads) return false;
    if (path === KV.methods.txn.path) return isReadOnlyTxn(TxnRequest.decode(request));
    // The list of alarms; `etcdctl endpoint health` asks for it.
    const isAlarm = path === Maintenance.methods.alarm.path;
    return isAlarm && AlarmRequest.decode(request).action === AlarmAction.GET;
  } catch {
    return true;
  }
}

/** The receiver of a call that was refused. */
export const IGNORING_RECEIVER: StreamReceiver = {
  message() {},
  halfClosed() {},
  drained() {},
  closed() {},
};
