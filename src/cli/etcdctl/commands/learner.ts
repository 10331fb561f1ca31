import { errorText, GrpcCode } from '../../../base/errors.js';
import {
  Cluster,
  Maintenance,
  type MemberPromoteResponse,
} from '../../../proto/generated/etcdserverpb.js';
import type { Connection } from '../connection.js';
import { CallError } from '../grpc/status.js';
import type { Session } from '../session.js';

/** The leader's error while a learner has not caught up. */
const NOT_IN_SYNC = 'can only promote a learner member which is in sync with leader';
/** The leader's error for a member that is already a voter. */
const NO_LEARNER = 'etcdserver: can only promote a learner member';
const RETRY_MS = 500;
/** Time limit for the status of a learner, which may not have started or may be unreachable from here. */
const STATUS_TIMEOUT_MS = 1000;

/** For some seconds after a member has joined, the cluster refuses to add another one. */
const UNHEALTHY = 'unhealthy cluster';
const HEALTH_TIMEOUT_MS = 60_000;

/** Repeats a membership change until the cluster accepts it. */
export async function whenHealthy<T>(change: () => Promise<T>): Promise<T> {
  for (const deadlineMs = performance.now() + HEALTH_TIMEOUT_MS; ;) {
    try {
      return await change();
    } catch (error) {
      if (!errorText(error).includes(UNHEALTHY) || performance.now() > deadlineMs) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/**
 * Promotes a learner as soon as the leader accepts it, and shows its progress meanwhile. This may take hours,
 * and members may restart during that time. So temporary errors are ignored once the cluster has answered.
 */
export async function promoteWhenInSync(
  session: Session,
  connection: Connection,
  id: bigint,
  hasAnswered = false,
): Promise<MemberPromoteResponse> {
  const { commandTimeoutMs: timeoutMs } = session;
  let lastReport = '';
  for (let wasLost = false; ;) {
    let progress: string;
    try {
      return await connection.unary(Cluster.methods.memberPromote, { id }, timeoutMs);
    } catch (error) {
      if (errorText(error).includes(NOT_IN_SYNC)) {
        progress = await describeProgress(session, connection, id);
      } else if ((hasAnswered || lastReport !== '') && isTemporary(error)) {
        wasLost = true;
        progress = `waiting for the cluster: ${errorText(error)}`;
      } else if (wasLost && errorText(error) === NO_LEARNER) {
        // An earlier call, whose response was lost, has already promoted the learner.
        return await connection.unary(
          Cluster.methods.memberList,
          { linearizable: true },
          timeoutMs,
        );
      } else throw error;
    }
    if (progress !== lastReport) session.terminal.writeError(`${progress}\n`);
    lastReport = progress;
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** Whether the error is temporary: no server responds, or there is no leader. */
function isTemporary(error: unknown): boolean {
  if (!(error instanceof CallError)) return false;
  return error.code === GrpcCode.unavailable || error.code === GrpcCode.deadlineExceeded;
}

async function describeProgress(
  session: Session,
  connection: Connection,
  id: bigint,
): Promise<string> {
  try {
    const { members } = await connection.unary(
      Cluster.methods.memberList,
      {},
      session.commandTimeoutMs,
    );
    const urls = members.find((member) => member.id === id)?.clientUrls ?? [];
    if (urls.length === 0) return 'waiting for the learner to start';
    const { raftIndex } = await connection.unary(
      Maintenance.methods.status,
      {},
      session.commandTimeoutMs,
    );
    const learner = await session.connect(urls);
    try {
      const { raftAppliedIndex } = await learner.unary(
        Maintenance.methods.status,
        {},
        STATUS_TIMEOUT_MS,
      );
      return `the learner is at entry ${raftAppliedIndex} of ${Math.max(raftIndex, raftAppliedIndex)}`;
    } finally {
      learner.close();
    }
  } catch {
    return 'waiting for the learner, which does not respond';
  }
}
