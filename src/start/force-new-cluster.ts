import type { Logger } from '../base/logger.js';
import type { Random } from '../base/random.js';
import { encodePromotion, formatId } from '../membership/index.js';
import {
  type ConfChange,
  ConfChangeType,
  confChangeEntryType,
  EMPTY_BYTES,
  type Entry,
  EntryType,
  encodeConfChange,
  NO_NODE,
  type NodeId,
} from '../raft/index.js';
import { BootstrapError } from '../server/errors.js';
import type { RaftLog } from '../server/member-data.js';
import type { AppliedPosition } from '../server/raft-node.js';
import {
  addressesAfter,
  type MemberAddress,
  membersAfter,
} from '../server/state/log-membership.js';
import { promised } from '../storage/disk.js';
import { distantTerm } from './term-jump.js';

/** The voters at the end of the log. The store may be far behind that, or empty after a repair. */
export function votersOf(
  log: RaftLog,
  applied: AppliedPosition,
  stored: readonly MemberAddress[],
): { isVoter: boolean; otherVoters: MemberAddress[] } {
  const last = log.storage.lastIndex();
  const areLearners = membersAt(log, applied, last);
  const members = addressesAfter(stored, entriesUpTo(log, applied, last));
  return {
    isVoter: areLearners.get(log.memberId) === false,
    otherVoters: members.filter(({ id }) => id !== log.memberId && areLearners.get(id) === false),
  };
}

/**
 * Makes this member the only one of its cluster (`--force-new-cluster`), after a permanent loss of
 * the quorum. The data of the other members must never be used again.
 *
 * All entries of its log are kept and count as committed. A member learns late that its last
 * entries were committed, and clients may already have their answers. New entries remove the other
 * members. These count as committed too, because nobody else can confirm them.
 * @throws BootstrapError if this member does not belong to the cluster
 */
export async function forceNewCluster(
  log: RaftLog,
  applied: AppliedPosition,
  { logger, random }: { readonly logger: Logger; readonly random: Random },
): Promise<void> {
  const { storage, memberId } = log;
  const { hardState } = storage.initialState();
  const committed = Math.max(hardState.commit, applied.index);
  let last = Math.max(committed, storage.lastIndex());
  let members = membersAt(log, applied, last);
  if (!members.has(memberId)) {
    // The operator wants this member to continue, so the log ends before its uncommitted removal.
    const removal = entriesUpTo(log, applied, last).findLast(
      ({ type, index }) =>
        type !== EntryType.normal && membersAt(log, applied, index - 1).has(memberId),
    );
    last = Math.max(committed, (removal?.index ?? 0) - 1);
    members = membersAt(log, applied, last);
  }
  const isLearner = members.get(memberId);
  if (isLearner === undefined) {
    const id = formatId(memberId);
    throw new BootstrapError(
      `member ${id} does not belong to the cluster that should be recreated: choose another survivor, or save its keys with "etcdutl snapshot salvage"`,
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
  // Only the hard state jumps to a distant term. If the entries had it and a crash lost their
  // commit index, they would win any election in the old cluster.
  const election =
    changes.length > 0 ? { term: distantTerm(storage, random), vote: NO_NODE } : { term, vote };
  const forced = { ...election, commit: last + entries.length };
  log.wal.append(forced, entries, () => {});
  await promised((done) => log.wal.sync(done));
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
function membersAt(log: RaftLog, applied: AppliedPosition, last: number): Map<NodeId, boolean> {
  return membersAfter(applied.confState ?? log.confState, entriesUpTo(log, applied, last));
}

/** The entries up to `last` that the store has not applied. */
export function entriesUpTo(
  { storage }: RaftLog,
  applied: AppliedPosition,
  last: number,
): readonly Entry[] {
  const first = Math.max(applied.index + 1, storage.firstIndex());
  return first > last ? [] : (storage.entries(first, last + 1, Number.MAX_SAFE_INTEGER) ?? []);
}
