import type { Logger } from '../../base/logger.js';
import { type Cluster, encodePromotion, formatId } from '../../membership/index.js';
import { ClusterQueries, type ClusterQueriesDependencies } from '../../peer/index.js';
import {
  type ConfChange,
  ConfChangeType,
  confChangeEntryType,
  EMPTY_BYTES,
  type Entry,
  encodeConfChange,
  NO_NODE,
  type NodeId,
} from '../../raft/index.js';
import type { RaftLog } from '../member-data.js';
import { membersAfter } from '../state/log-membership.js';
import { BootstrapError } from './directory/errors.js';
import type { AppliedPosition } from './raft-node.js';

/** Time limit for asking another member. */
const ASK_TIMEOUT_MS = 5000;

/**
 * Checks that the quorum is really lost. The flag may have stayed in a service's settings: at its next start, this member
 * would remove the others, with all that they have written meanwhile.
 * @throws BootstrapError if this member and those that answer are a quorum
 */
export async function refuseIfQuorumLives(
  { memberId, clusterId }: Pick<RaftLog, 'memberId' | 'clusterId'>,
  cluster: Pick<Cluster, 'votingMembers'>,
  dependencies: ClusterQueriesDependencies,
): Promise<void> {
  const voters = cluster.votingMembers();
  const queries = new ClusterQueries({ timeoutMs: ASK_TIMEOUT_MS }, dependencies);
  const isAlive = async (url: string): Promise<boolean> => {
    try {
      return (await queries.members(url)).clusterId === clusterId;
    } catch {
      return false;
    }
  };
  try {
    const others = voters.filter(({ id }) => id !== memberId);
    const answers = await Promise.all(
      others.map(async ({ peerUrls }) => (await Promise.all(peerUrls.map(isAlive))).includes(true)),
    );
    const alive = answers.filter(Boolean).length;
    // A learner does not count for the quorum.
    const own = voters.length - others.length;
    if (alive === 0 || alive + own <= voters.length / 2) return;
    throw new BootstrapError(
      `${alive} of the ${others.length} other members answer, so the cluster has a quorum: remove --force-new-cluster, ` +
        'which would delete them and what they have written',
    );
  } finally {
    queries.close();
  }
}

/**
 * Makes this member the only one of its cluster (--force-new-cluster). All entries of its log are kept and count as
 * committed: a follower learns late that the last ones were, and clients may have got their answers. New entries remove
 * the other members; they count as committed, too, because no other member can confirm them. This is the way to recover after a permanent loss of the quorum. The data of the other
 * members must never be used again.
 * @throws BootstrapError if this member does not belong to the cluster
 */
export async function forceNewCluster(
  log: RaftLog,
  applied: AppliedPosition,
  logger: Logger,
): Promise<void> {
  const { storage, memberId } = log;
  const { hardState } = storage.initialState();
  const committed = Math.max(hardState.commit, applied.index);
  let last = Math.max(committed, storage.lastIndex());
  let members = membersAt(log, applied, last);
  if (!members.has(memberId)) {
    // Nobody knows whether the others have removed this member. It is asked to go on, so it forgets the attempt.
    last = committed;
    members = membersAt(log, applied, last);
  }
  const isLearner = members.get(memberId);
  if (isLearner === undefined) {
    const id = formatId(memberId);
    throw new BootstrapError(
      `member ${id} does not belong to the cluster that should be recreated`,
    );
  }
  const changes: ConfChange[] = [];
  // Add this member first, because a configuration must always have a voter.
  if (isLearner) {
    const context = Buffer.from(encodePromotion(memberId), 'utf8');
    changes.push({ id: 0n, type: ConfChangeType.addNode, nodeId: memberId, context });
  }
  for (const id of [...members.keys()].sort((a, b) => (a < b ? -1 : 1))) {
    if (id === memberId) continue;
    changes.push({ id: 0n, type: ConfChangeType.removeNode, nodeId: id, context: EMPTY_BYTES });
  }
  if (changes.length === 0 && last === hardState.commit) return;
  // A power loss can keep the entries of a write and lose the hard state behind them. Terms must not decrease along the
  // log, so the hard state catches up with the last entry. This member has not voted in that later term.
  const lastTerm = storage.term(last) ?? 0;
  const { term, vote } = lastTerm > hardState.term ? { term: lastTerm, vote: NO_NODE } : hardState;
  const entries = changes.map(
    (change, position): Entry => ({
      type: confChangeEntryType(change),
      term,
      index: last + 1 + position,
      data: encodeConfChange(change),
    }),
  );
  const forced = { term, vote, commit: last + entries.length };
  await new Promise<void>((resolve, reject) => {
    log.wal.append(forced, entries, () => {});
    log.wal.sync((error) => (error === null ? resolve() : reject(error)));
  });
  if (entries.length > 0) storage.append(entries);
  storage.setHardState(forced);
  logger.warn('created a new cluster with only this member', {
    'local-member-id': formatId(memberId),
    'removed-member-ids': changes.filter(({ nodeId }) => nodeId !== memberId).map(idOf),
    'commit-index': last,
  });
}

const idOf = ({ nodeId }: ConfChange): string => formatId(nodeId);

/** The members after the entries up to `last`, and whether each of them is a learner. */
function membersAt(
  { storage, confState }: RaftLog,
  applied: AppliedPosition,
  last: number,
): Map<NodeId, boolean> {
  const first = Math.max(applied.index + 1, storage.firstIndex());
  const entries = storage.entries(first, last + 1, Number.MAX_SAFE_INTEGER) ?? [];
  return membersAfter(applied.confState ?? confState, entries);
}
