import { errorText } from '../../../base/errors.js';
import { KV, Maintenance } from '../../../proto/generated/etcdserverpb.js';
import type { Session } from '../session.js';

/** For each answer of a member, unless --dial-timeout is longer. */
const MAX_WAIT_MS = 5000;

interface Candidate {
  readonly endpoint: string;
  readonly clusterId?: bigint | undefined;
  /** Why its snapshot will not do. */
  readonly objection?: string;
}

/**
 * The endpoint to save. Of several, it is the first that has every acknowledged write. A single one is taken as it
 * is, since the survivor of a lost quorum must be saved too.
 * @throws Error if none will do, or it is unclear which cluster is meant
 */
export async function chooseSource(session: Session): Promise<string> {
  const endpoints = await session.endpoints();
  if (endpoints.length === 1) return endpoints[0] ?? '';
  const candidates = await Promise.all(endpoints.map((endpoint) => examine(session, endpoint)));
  if (new Set(candidates.flatMap(({ clusterId }) => clusterId ?? [])).size > 1) {
    throw new Error(`the endpoints [${endpoints.join(' ')}] belong to different clusters`);
  }
  const chosen = candidates.find(({ objection }) => objection === undefined);
  if (chosen === undefined) {
    const reasons = candidates.map(({ endpoint, objection }) => `${endpoint}: ${objection}`);
    throw new Error(
      `no member is known to be up to date (${reasons.join('; ')}). To save one as it is, give only its endpoint`,
    );
  }
  session.terminal.writeError(`Saving the member at ${chosen.endpoint}, which is up to date\n`);
  return chosen.endpoint;
}

async function examine(session: Session, endpoint: string): Promise<Candidate> {
  const timeoutMs = session.commandTimeoutMs;
  let clusterId: bigint | undefined;
  try {
    const connection = await session.connect([endpoint]);
    // Scripts give a large --command-timeout for the transfer. A dead member must not use it up.
    const waitMs = Math.min(
      timeoutMs,
      Math.max(MAX_WAIT_MS, session.options.duration('dial-timeout')),
    );
    if (!(await connection.isReachable(waitMs)))
      throw new Error(connection.lastFailure ?? 'no answer');
    const status = await connection.unary(Maintenance.methods.status, {}, waitMs);
    clusterId = status.header?.clusterId;
    if (status.isLearner) throw new Error('it is a learner');
    if (status.leader === 0n) throw new Error('it has no leader');
    // A linearizable read returns only when the member has applied all that a quorum has committed.
    await connection.unary(
      KV.methods.range,
      { key: Buffer.from('health'), countOnly: true },
      waitMs,
    );
    return { endpoint, clusterId };
  } catch (error) {
    return { endpoint, clusterId, objection: errorText(error) };
  }
}
