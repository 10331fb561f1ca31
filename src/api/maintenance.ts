import { GrpcCode, RpcError } from '../base/errors.js';
import {
  DowngradeRequest_DowngradeAction as Action,
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequest,
  AlarmResponse,
  DowngradeRequest,
  DowngradeResponse,
  HashKVRequest,
  HashKVResponse,
  HashResponse,
  Maintenance,
  MoveLeaderRequest,
  MoveLeaderResponse,
  StatusResponse,
} from '../proto/generated/etcdserverpb.js';
import { RequestKind } from '../proto/internal-request.js';
import {
  type Alarm,
  AlarmType,
  type KvorumServer,
  type ProposalCallback,
  reportedVersion,
} from '../server/index.js';
import type { CallContext, RpcMethod, UnaryMethod } from '../transport/index.js';
import { defragmentMethod } from './defragment.js';
import type { ServingState } from './health.js';
import type { ResponseHeaders } from './response-header.js';
import { type CallReply, settle, unary } from './rpc.js';
import { snapshotMethod } from './snapshot.js';

const ALARM_NAMES: Readonly<Record<number, string>> = {
  [AlarmType.noSpace]: 'NOSPACE',
  [AlarmType.corrupt]: 'CORRUPT',
};
const LAST_ALARM_ACTION = 2;

/**
 * Reported size of an empty store, for the member's own records. Monitoring tools expect a size, and JSON
 * omits it if it is 0.
 */
const OWN_RECORDS_BYTES = 4096;

/** The Maintenance service. */
export function maintenanceMethods(
  server: KvorumServer,
  headers: ResponseHeaders,
  serving: ServingState,
): RpcMethod[] {
  // Timers must end with the member, even if a call still waits for the disk.
  const clock = server.scope;
  const { alarm, status, hash, hashKv, moveLeader } = Maintenance.methods;
  return [
    unary(alarm.path, 'authenticated', (bytes, reply, context) =>
      handleAlarm(server, headers, bytes, reply, context),
    ),
    unary(status.path, 'authenticated', (_bytes, reply) =>
      reply(null, statusResponse(server, headers)),
    ),
    defragmentMethod(server, { clock, serving }),
    unary(hash.path, 'admin', (_bytes, reply) => {
      const header = headers.message(server.store.revision);
      settle(server.maintenance.hash(), reply, (value) =>
        HashResponse.encode({ header, hash: value }),
      );
    }),
    unary(hashKv.path, 'admin', (bytes, reply) => {
      const { revision } = HashKVRequest.decode(bytes);
      // The response repeats the requested revision, even one that a JS number cannot hold.
      settle(server.store.hashByRevision(saturatedNumber(revision)), reply, (value) =>
        HashKVResponse.encode({
          header: headers.message(server.store.revision),
          hash: value.hash,
          compactRevision: value.compactRevision,
          hashRevision: revision === 0n ? BigInt(value.hashRevision) : revision,
        }),
      );
    }),
    snapshotMethod(server, clock),
    unary(moveLeader.path, 'admin', (bytes, reply) => {
      const { targetId } = MoveLeaderRequest.decode(bytes);
      settle(server.leadership.moveTo(targetId), reply, () => MoveLeaderResponse.encode({}));
    }),
    downgradeMethod(
      { downgrades: server.downgrades, currentRevision: () => server.store.revision },
      headers,
    ),
  ];
}

/** Converts a 64-bit revision to a JS number; values outside the safe range are clamped. */
function saturatedNumber(revision: bigint): number {
  const limit = Number.MAX_SAFE_INTEGER;
  return Math.max(-limit, Math.min(limit, Number(revision)));
}

function handleAlarm(
  server: KvorumServer,
  headers: ResponseHeaders,
  bytes: Buffer,
  reply: CallReply,
  context: CallContext,
): void {
  const request = AlarmRequest.decode(bytes);
  const caller = server.callers.of(context);
  if (request.action !== AlarmAction.GET) server.auth.checkAdmin(caller);
  // etcd crashes when it applies such an entry, so it must not enter the log.
  if (request.action < 0 || request.action > LAST_ALARM_ACTION) {
    throw new RpcError(GrpcCode.invalidArgument, 'etcdserver: unknown alarm action');
  }
  const isKnown = request.alarm === AlarmType.none || ALARM_NAMES[request.alarm] !== undefined;
  if (request.action === AlarmAction.ACTIVATE && !isKnown) {
    throw new RpcError(GrpcCode.invalidArgument, 'etcdserver: unknown alarm');
  }
  const applied: ProposalCallback = (error, result) => {
    if (result?.kind !== 'alarm') {
      reply(error ?? new Error('an alarm request was applied with an unexpected result'));
      return;
    }
    const alarms = result.alarms.map(({ memberId, type }) => ({
      memberId,
      alarm: type as AlarmRequest['alarm'],
    }));
    reply(null, AlarmResponse.encode({ header: headers.message(result.revision), alarms }));
  };
  server.propose(RequestKind.alarm, bytes, caller, applied, reply.responder);
}

/** An alarm in protobuf's text format, which omits zero fields. */
function alarmText({ memberId, type }: Alarm): string {
  const member = memberId === 0n ? '' : `memberID:${memberId}`;
  const alarm = type === AlarmType.none ? '' : `alarm:${ALARM_NAMES[type] ?? type}`;
  return [member, alarm].filter((part) => part !== '').join(' ');
}

function statusResponse(server: KvorumServer, headers: ResponseHeaders): Buffer {
  const errors = server.leaderId === 0n ? ['etcdserver: no leader'] : [];
  for (const alarm of server.alarms.list(AlarmType.none)) errors.push(alarmText(alarm));
  const { explanation } = server.quota;
  if (explanation !== undefined && server.alarms.isRaised(AlarmType.noSpace))
    errors.push(explanation);
  const ofDisks = server.raft.space.explanation;
  if (ofDisks !== undefined) errors.push(ofDisks);
  return StatusResponse.encode({
    header: headers.message(server.store.revision),
    version: reportedVersion(server.cluster.version),
    dbSize: server.backend.sizeBytes(),
    leader: server.leaderId,
    raftIndex: server.committedIndex,
    raftTerm: server.term,
    raftAppliedIndex: server.appliedIndex,
    errors,
    dbSizeInUse: Math.max(server.backend.sizeInUseBytes(), OWN_RECORDS_BYTES),
    isLearner: server.isLearner,
    storageVersion: server.cluster.storageVersion ?? '',
    dbSizeQuota: server.quota.reportedBytes,
    downgradeInfo: { ...server.downgrade.info },
  });
}

/** Carries out downgrades; implemented by Downgrades in the server module. */
interface DowngradeService {
  validate(version: string): Promise<string>;
  enable(version: string): Promise<string>;
  cancel(): Promise<string>;
}

interface DowngradeSource {
  readonly downgrades: DowngradeService;
  readonly currentRevision: () => number;
}

/** Maintenance.Downgrade. */
function downgradeMethod(source: DowngradeSource, headers: ResponseHeaders): UnaryMethod {
  const { downgrades, currentRevision } = source;
  const carryOut = ({ action, version }: DowngradeRequest): Promise<string> => {
    switch (action) {
      case Action.VALIDATE:
        return downgrades.validate(version);
      case Action.ENABLE:
        return downgrades.enable(version);
      case Action.CANCEL:
        return downgrades.cancel();
      default:
        throw new RpcError(GrpcCode.unknown, 'etcdserver: unknown method');
    }
  };
  return unary(Maintenance.methods.downgrade.path, 'admin', (bytes, reply) => {
    carryOut(DowngradeRequest.decode(bytes)).then(
      (version) => {
        const header = headers.message(currentRevision());
        reply(null, DowngradeResponse.encode({ header, version }));
      },
      (error: unknown) => reply(error),
    );
  });
}
