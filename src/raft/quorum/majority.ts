import type { NodeId } from '../types.js';
import type { IdSet } from './id-set.js';

/** The current result of a vote. */
export const VoteResult = { pending: 'VotePending', lost: 'VoteLost', won: 'VoteWon' } as const;
export type VoteResult = (typeof VoteResult)[keyof typeof VoteResult];

/** The index that a voter has acknowledged; undefined if unknown. */
export type AckedIndex = (id: NodeId) => number | undefined;

/**
 * The highest index that a majority of `indexes` has reached. There is one element per voter, 0 if unknown.
 * Infinite without voters, so that the empty half of a joint quorum never limits the result. Sorts `indexes`
 * in place by insertion, because there are only a few and this runs for every acknowledgement.
 */
export function majorityIndex(indexes: number[]): number {
  const count = indexes.length;
  if (count === 0) return Number.POSITIVE_INFINITY;
  for (let sorted = 1; sorted < count; sorted++) {
    const value = indexes[sorted] as number;
    let position = sorted;
    for (; position > 0 && (indexes[position - 1] as number) > value; position--) {
      indexes[position] = indexes[position - 1] as number;
    }
    indexes[position] = value;
  }
  return indexes[count - 1 - Math.floor(count / 2)] as number;
}

/** The highest index that a majority of the voters has acknowledged; infinite without voters. */
export function majorityCommittedIndex(voters: IdSet, ackedIndex: AckedIndex): number {
  return majorityIndex(voters.map((id) => ackedIndex(id) ?? 0));
}

/** Whether those of the two nodes that are voters make a majority. */
export function isMajorityOfTwo(voters: IdSet, first: NodeId, second: NodeId): boolean {
  let count = 0;
  for (const id of voters) if (id === first || id === second) count++;
  return 2 * count > voters.length;
}

/** The result of the votes (true = yes). Without voters the vote is won: see {@link majorityIndex}. */
export function majorityVoteResult(voters: IdSet, votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  if (voters.length === 0) return VoteResult.won;
  let granted = 0;
  let missing = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const quorum = Math.floor(voters.length / 2) + 1;
  if (granted >= quorum) return VoteResult.won;
  return granted + missing >= quorum ? VoteResult.pending : VoteResult.lost;
}
