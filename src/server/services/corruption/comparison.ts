import type { Scope } from '../../../base/scope.js';
import type { Member } from '../../../membership/index.js';
import type { MvccStore } from '../../../mvcc/index.js';
import type { ClusterQueries, StorePosition } from '../../../peer/index.js';
import type { LinearizableReads } from '../../replication/linearizable-reads.js';
import type { RaftDriver } from '../../replication/raft-driver.js';
import { outvoted } from './compaction-hash-check.js';
import { hasAnswered, hashRefusal, type PeerHash, type PeerHashes } from './peer-hashes.js';

/** Time for the others to apply the revision. */
const HEAD_START_MS = 1000;

export interface ComparisonDependencies {
  readonly store: Pick<
    MvccStore,
    'hashByRevision' | 'revision' | 'compactedRevision' | 'isReadable'
  >;
  readonly peerHashes: Pick<PeerHashes, 'at'>;
  readonly queries: Pick<ClusterQueries, 'fact'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly driver: Pick<RaftDriver, 'committedIndex'>;
  readonly scope: Scope;
}

export interface Comparison {
  readonly revision: number;
  /** The members whose data differs, as {@link outvoted} returns them. */
  readonly differing: readonly bigint[];
  /**
   * The members that could not be compared: they are silent or behind, or a compaction came in
   * between.
   */
  readonly uncompared: readonly bigint[];
  /**
   * The uncompared members that lack the revision and report no position. They may be behind, or
   * may have lost data.
   */
  readonly doubtful: readonly bigint[];
}

type Answer = PeerHash & { readonly position: StorePosition | null | undefined };

/**
 * Compares this member's keys and their history with those of all others. Hashes can be compared
 * only at the same revision and compaction. Both numbers follow from the Raft log. So this member
 * notes its position before and after it asks, and calls another member **astray** if that member's
 * numbers do not fit between the two.
 */
export async function compareMembers(
  memberId: bigint,
  timeoutMs: number,
  dependencies: ComparisonDependencies,
): Promise<Comparison> {
  const { store, scope } = dependencies;
  const before = await currentPosition(dependencies);
  const { revision } = before;
  await scope.sleep(HEAD_START_MS);
  // Ask at the same time, since hashes from before and after a compaction cannot be compared.
  const [own, answers] = await Promise.all([
    store.hashByRevision(revision),
    ask(revision, timeoutMs, dependencies),
  ]);
  const after = await currentPosition(dependencies);
  const astray = answers.filter((answer) => isAstray(answer, before, after));
  const states = await statesOfAstray(astray, timeoutMs, dependencies);
  states.set(memberId, own.hash);
  for (const { peer, hash, position } of answers) {
    if (states.has(peer.id) || hash?.compactRevision !== own.compactRevision) continue;
    // Without keys, an etcd's hash and that of a compaction depend on what has been removed so far.
    const isSteady = !own.isEmpty || (position && revision > after.compactedRevision);
    if (isSteady || hash.hash === own.hash) states.set(peer.id, hash.hash);
  }
  const uncompared = answers.filter(({ peer }) => !states.has(peer.id));
  const doubtful = uncompared.filter(
    (each) => !each.position && hashRefusal(each.error) === 'future',
  );
  return {
    revision,
    differing: outvoted(states, answers.length + 1),
    uncompared: uncompared.map(({ peer }) => peer.id),
    doubtful: doubtful.map(({ peer }) => peer.id),
  };
}

/**
 * A position that includes everything that any member had applied before the call. Its index may be
 * too high, but not too low.
 */
async function currentPosition({
  reads,
  store,
  driver,
}: ComparisonDependencies): Promise<StorePosition> {
  await reads.ready();
  const { revision, compactedRevision, isReadable } = store;
  if (!isReadable) throw new Error('a snapshot is being installed');
  return { appliedIndex: driver.committedIndex, revision, compactedRevision };
}

async function ask(
  revision: number,
  timeoutMs: number,
  { peerHashes, queries }: ComparisonDependencies,
): Promise<Answer[]> {
  const positionOf = ({ peerUrls }: Member) => queries.fact(peerUrls, 'position').catch(() => null);
  const hashes = await peerHashes.at(revision, timeoutMs);
  return await Promise.all(
    // Whatever runs at an address reports its position, also a member of another cluster or timeline.
    hashes.map(async (each) => ({
      ...each,
      position: hasAnswered(each) ? await positionOf(each.peer) : null,
    })),
  );
}

function isAstray(
  { position, hash }: Answer,
  before: StorePosition,
  after: StorePosition,
): boolean {
  // An etcd reports no index, so it is detected only if it is ahead.
  const { currentRevision: revision = 0, compactRevision: compactedRevision = 0 } = hash ?? {};
  const theirs = position ?? { appliedIndex: 0, revision, compactedRevision };
  const exceeds = (one: StorePosition, other: StorePosition): boolean =>
    one.revision > other.revision || one.compactedRevision > Math.max(0, other.compactedRevision);
  return (
    exceeds(theirs, after) ||
    (theirs.appliedIndex >= before.appliedIndex && exceeds(before, theirs))
  );
}

/**
 * The astray members may be the majority, so they are compared with each other, at a revision of
 * their own.
 */
async function statesOfAstray(
  astray: readonly Answer[],
  timeoutMs: number,
  { scope, peerHashes }: ComparisonDependencies,
): Promise<Map<bigint, unknown>> {
  const states = new Map<bigint, unknown>(astray.map(({ peer }) => [peer.id, peer]));
  if (astray.length < 2) return states;
  const revisions = astray.map(
    ({ position, hash }) => position?.revision ?? hash?.currentRevision ?? 0,
  );
  // If most of them agree, the median is one of theirs.
  const median = revisions.sort((a, b) => a - b)[revisions.length >> 1] ?? 0;
  await scope.sleep(HEAD_START_MS);
  for (const { peer, hash } of await peerHashes.at(median, timeoutMs)) {
    if (hash && states.has(peer.id)) states.set(peer.id, `${hash.compactRevision} ${hash.hash}`);
  }
  return states;
}
