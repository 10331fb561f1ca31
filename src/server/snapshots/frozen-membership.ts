import { decodeMember, type Member } from '../../membership/index.js';
import { type ConfState, EMPTY_CONF_STATE, type NodeId } from '../../raft/index.js';
import { Bucket, type FrozenState, recordsOf } from '../../storage/backend/index.js';
import { CONF_STATE_KEY, parseConfState } from '../state/conf-state.js';
import { listedMembers } from '../state/listed-members.js';

const CLUSTER_VERSION_KEY = Buffer.from('clusterVersion');

/** The membership as it was after the last log entry in a database. */
export interface DatabaseMembership {
  readonly confState: ConfState;
  /** The list of members for older releases; empty if none needs it (see `snapshotsWithoutMembers`). */
  readonly v2Store: Buffer;
}

/**
 * Reads the membership from a frozen state, so that it belongs to the state's last entry. The membership in
 * the server's memory may be newer.
 */
export async function membershipOf(state: FrozenState): Promise<DatabaseMembership> {
  const members: Member[] = [];
  for (const [, value] of await recordsOf(state, Bucket.members)) {
    members.push(decodeMember(value.toString('utf8')));
  }
  const removedIds: bigint[] = [];
  for (const [key] of await recordsOf(state, Bucket.membersRemoved)) {
    removedIds.push(BigInt(`0x${key.toString('latin1')}`));
  }
  const clusterVersion = (await readValue(state, Bucket.cluster, CLUSTER_VERSION_KEY))?.toString();
  const stored = await readValue(state, Bucket.meta, CONF_STATE_KEY);
  return {
    confState: stored === undefined ? simpleConfState(members) : parseConfState(stored),
    v2Store: listedMembers({ members, removedIds, clusterVersion }),
  };
}

/** The configuration for a database without one (before 3.5). No joint change can be in progress there. */
function simpleConfState(members: readonly Member[]): ConfState {
  const idsOf = (isLearner: boolean): bigint[] =>
    members.filter((member) => member.isLearner === isLearner).map((member) => member.id);
  return { ...EMPTY_CONF_STATE, voters: idsOf(false), learners: idsOf(true) };
}

/** Whether the member belongs to the configuration, in any role. */
export function includesMember(confState: ConfState, id: NodeId): boolean {
  const { voters, learners, votersOutgoing, learnersNext } = confState;
  return [voters, learners, votersOutgoing, learnersNext].some((ids) => ids.includes(id));
}

/** The value of a key in a small bucket. */
async function readValue(
  state: FrozenState,
  bucket: Bucket,
  name: Buffer,
): Promise<Buffer | undefined> {
  for (const [key, value] of await recordsOf(state, bucket)) {
    if (key.equals(name)) return value;
  }
  return undefined;
}
