import { RenewalAccess } from '../../auth/index.js';
import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { Semaphore } from '../../base/semaphore.js';
import { Caller } from '../../lease/index.js';
import type { Steps } from '../../mvcc/index.js';
import {
  Lease,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from '../../proto/generated/etcdserverpb.js';
import { RequestKind } from '../../proto/internal-request.js';
import { type KvorumServer, leaseGrantCost, type ProposalCallback } from '../../server/index.js';
import type { LeaseRequests, LeaseTime } from '../../server/leases/index.js';
import type { CallContext, ClientIdentity, RpcMethod } from '../../transport/index.js';
import type { LeaseLimit } from '../limits/replicated.js';
import type { ResponseHeaders } from '../response-header.js';
import { type CallReply, type Reply, unary } from '../rpc.js';
import { KeepAliveFlood } from './keep-alive-flood.js';
import { KeepAliveCall, MAX_IN_PROGRESS, type Renewals } from './lease-keep-alive.js';

/** Renews leases and reports their remaining time; forwards to the leader where necessary. */
export type LeaseService = Renewals &
  Pick<LeaseRequests, 'canAnswerNow' | 'timeToLiveNow' | 'timeToLive'>;

/**
 * Returning more keys than this takes milliseconds, so only one such call is answered per turn of the event
 * loop.
 */
const MAX_KEYS_AT_ONCE = knob('lease.MAX_KEYS_AT_ONCE', 4096, [0, 1, 2]);

/** The same limit for a list of all leases. */
const MAX_LEASES_AT_ONCE = knob('lease.MAX_LEASES_AT_ONCE', 4096, [0, 1, 2]);

/** Calls of TimeToLive have no stream, so their connections take turns. */
const connections = new WeakMap<ClientIdentity, Caller>();

function callerOf({ client }: CallContext): Caller | undefined {
  return client && connections.getOrInsertComputed(client, () => new Caller());
}

/** Resolves when this call may use the event loop; long operations take turns. */
async function ownTurn(store: Pick<KvorumServer['store'], 'inTurns' | 'revision'>): Promise<void> {
  await store.inTurns(function* (): Steps<void> {
    yield;
  }, store.revision);
}

/** The Lease service. */
export function leaseMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  leases: LeaseService,
  clock: Clock,
  limit: LeaseLimit,
): RpcMethod[] {
  const { auth, access, callers, lessor, store } = server;
  const renewalAccess = new RenewalAccess({ auth, access, leases: lessor, store });
  const flood = new KeepAliveFlood({ clock, store });
  const slots = new Semaphore(MAX_IN_PROGRESS.value);
  const { leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases } = Lease.methods;
  return [
    unary(leaseGrant.path, 'authenticated', (bytes, reply, context) =>
      handleGrant(server, headers, limit, bytes, reply, context),
    ),
    unary(leaseRevoke.path, 'authenticated', (bytes, reply, context) =>
      handleRevoke(server, headers, bytes, reply, context),
    ),
    {
      kind: 'bidi',
      path: leaseKeepAlive.path,
      accessLevel: 'byKey',
      open: (call) =>
        new KeepAliveCall(
          {
            renewals: leases,
            slots,
            store,
            headers,
            flood,
            check: (id) => renewalAccess.check(callers.of(call), id),
          },
          call,
        ),
    },
    unary(leaseTimeToLive.path, 'authenticated', (bytes, reply, context) =>
      handleTimeToLive(server, headers, leases, bytes, reply, context),
    ),
    unary(leaseLeases.path, 'byKey', (bytes, reply, context) =>
      handleLeases(server, headers, bytes, reply, context),
    ),
  ];
}

/** A caller sees the names of a lease's keys only if it may read them. Throws EtcdError. */
function checkNames(
  { auth, callers, access }: KvorumServer,
  keys: readonly Buffer[],
  context: CallContext,
): void {
  if (!auth.isEnabled || keys.length === 0) return;
  access.checkReadable(
    callers.of(context),
    keys.map((key) => key.toString('latin1')),
  );
}

/** A caller may list all leases only if it may read all keys attached to them. Throws EtcdError. */
function checkAllLeases(server: KvorumServer, context: CallContext): void {
  const { auth, callers, access, lessor } = server;
  if (!auth.isEnabled) return;
  const caller = callers.of(context);
  access.checkKnown(caller);
  for (const id of lessor.idsByExpiry()) {
    access.checkReadable(caller, lessor.get(id)?.keys ?? []);
  }
}

function handleGrant(
  server: KvorumServer,
  headers: ResponseHeaders,
  limit: LeaseLimit,
  bytes: Buffer,
  reply: CallReply,
  context: CallContext,
): void {
  const request = LeaseGrantRequest.decode(bytes);
  if (!server.quota.hasSpaceFor(leaseGrantCost)) {
    server.access.checkKnown(server.callers.of(context));
    const refusal = server.quota.refusal();
    void server.spaceAlarm.raise().then(() => reply(refusal));
    return;
  }
  // Choose the id and the shortest TTL before the request is logged: every member has to grant the same lease, also if
  // the election timeout of another one is shorter.
  const id = request.id === 0n ? server.newLeaseId() : request.id;
  const ttl = Math.max(request.ttl, server.lessor.minTtlSeconds);
  const isComplete = id === request.id && ttl === request.ttl;
  const body = isComplete ? bytes : LeaseGrantRequest.encode({ ...request, id, ttl });
  const caller = server.callers.of(context);
  const release = limit.reserve(id);
  const applied: ProposalCallback = (error, result) => {
    release();
    if (result?.kind !== 'leaseGrant') {
      reply(error ?? new Error('a lease was granted with an unexpected result'));
      return;
    }
    const { id, ttlSeconds, revision } = result;
    const header = headers.message(revision);
    reply(null, LeaseGrantResponse.encode({ header, id, ttl: ttlSeconds }));
  };
  server.propose(RequestKind.leaseGrant, body, caller, applied, reply.responder);
}

function handleRevoke(
  server: KvorumServer,
  headers: ResponseHeaders,
  bytes: Buffer,
  reply: CallReply,
  context: CallContext,
): void {
  // Decode the request first, so that no malformed request enters the log.
  LeaseRevokeRequest.decode(bytes);
  const applied: ProposalCallback = (error, result) => {
    if (result === undefined) reply(error);
    else reply(null, LeaseRevokeResponse.encode({ header: headers.message(result.revision) }));
  };
  server.propose(
    RequestKind.leaseRevoke,
    bytes,
    server.callers.of(context),
    applied,
    reply.responder,
  );
}

function handleTimeToLive(
  server: KvorumServer,
  headers: ResponseHeaders,
  leases: LeaseService,
  bytes: Buffer,
  reply: Reply,
  context: CallContext,
): void {
  const { id, keys } = LeaseTimeToLiveRequest.decode(bytes);
  const answer = (lease: LeaseTime | undefined): void => {
    if (lease !== undefined) checkNames(server, lease.keys, context);
    reply(null, timeToLiveResponse(server, headers, id, lease));
  };
  const isLong = keys && (server.lessor.get(id)?.keys.size ?? 0) > MAX_KEYS_AT_ONCE.value;
  if (leases.canAnswerNow && !isLong) {
    answer(leases.timeToLiveNow(id, keys));
    return;
  }
  const turn = isLong ? ownTurn(server.store) : Promise.resolve();
  turn
    .then(() => leases.timeToLive(id, keys, callerOf(context)))
    .then(answer)
    .catch((error: unknown) => reply(error));
}

function handleLeases(
  server: KvorumServer,
  headers: ResponseHeaders,
  bytes: Buffer,
  reply: Reply,
  context: CallContext,
): void {
  LeaseLeasesRequest.decode(bytes);
  const respond = (): void => {
    checkAllLeases(server, context);
    reply(null, leasesResponse(server, headers));
  };
  if (server.lessor.size <= MAX_LEASES_AT_ONCE.value) respond();
  else {
    const turn = ownTurn(server.store);
    turn.then(respond).catch((error: unknown) => reply(error));
  }
}

function leasesResponse({ store, lessor }: KvorumServer, headers: ResponseHeaders): Buffer {
  return LeaseLeasesResponse.encode({
    header: headers.message(store.revision),
    leases: lessor.idsByExpiry().map((id) => ({ id })),
  });
}

function timeToLiveResponse(
  server: KvorumServer,
  headers: ResponseHeaders,
  id: bigint,
  lease: LeaseTime | undefined,
): Buffer {
  const header = headers.message(server.store.revision);
  if (lease === undefined) return LeaseTimeToLiveResponse.encode({ header, id, ttl: -1 });
  return LeaseTimeToLiveResponse.encode({
    header,
    id,
    ttl: lease.ttlSeconds,
    grantedTtl: lease.grantedTtlSeconds,
    keys: [...lease.keys],
  });
}
