/**
 * With `--cluster-size`, the volume of a removed member may be reused when the cluster grows again.
 * Its data need not show the removal, and a cluster that was restored since has no record of it.
 */
import type { Scope } from '../base/scope.js';
import { descendsFrom } from '../base/timeline.js';
import type { ClusterQueries, ListedMember } from '../peer/index.js';
import { clusterIdOf, type InitialClusterOptions } from '../server/state/initial-cluster.js';
import { type Identified, identify } from './identity.js';
import type { OwnData } from './landmarks.js';
import { timelineOf } from './own-timeline.js';
import { hasHadLeader } from './raft-log.js';
import { isRemovedBy } from './stop-reasons.js';

/** Members that start at the same time need this long before they answer each other. */
const PATIENCE_MS = 3000;

interface Dependencies {
  readonly options: InitialClusterOptions;
  readonly queries: ClusterQueries;
  readonly scope: Scope;
}

/**
 * Checks whether a quorum of this member's cluster runs without this data: without its id, or on
 * another timeline. If so, returns that cluster's revision, or the one at which it was forced away
 * from this data. Returns undefined if nobody confirms it in time or, for a member that is
 * `starting`, as soon as any member lists it. One that is `excluded` has stored that it must not run.
 */
export function findClusterWithout(
  data: OwnData,
  stage: 'excluded' | 'starting' | 'running',
  { options, queries, scope }: Dependencies,
): Promise<number | undefined> {
  return new Promise((resolve) => {
    const cancel = scope.setTimeout(() => resolve(undefined), PATIENCE_MS);
    const end = (revision?: number): void => {
      cancel();
      resolve(revision);
    };
    const isWithout = async (url: string, answer: Identified): Promise<boolean> => {
      const { relation, standing } = answer;
      // This disk may be from a cluster with an earlier token.
      if (relation === 'other-cluster') return standing.clusterId === clusterIdOf(options);
      const { members } = await queries.members(url);
      // Restored data has its parent's timeline until it starts, so an unused place counts as its own.
      const isAwaited =
        stage === 'starting' &&
        !hasHadLeader(data.log) &&
        Boolean(standing.history?.askerUnusedIndex);
      if (relation === 'other-timeline' && !isAwaited)
        return stage === 'excluded' || isLeftBehind(data, answer, members, options);
      const isListed = members.some(({ id }) => id === data.log.memberId);
      if (isListed && stage === 'starting') end();
      return !isListed && standing.clusterId === clusterIdOf(options);
    };
    const ask = async (url: string): Promise<void> => {
      if (!(await isWithout(url, await identify(url, data, queries)))) return;
      // The member answers this request only after a quorum has confirmed it, so the next answers
      // are current.
      await queries.isDowngradeEnabled(url);
      const position = await queries.fact([url], 'position');
      const answer = await identify(url, data, queries);
      const { timeline } = answer.standing;
      const isForced =
        timeline?.kind === 'force' && !['', timelineOf(data)?.id].includes(timeline.id);
      if (position && (await isWithout(url, answer)))
        end((isForced ? timeline : position).revision);
    };
    const others = options.initialMembers.filter(({ name }) => name !== options.name);
    void Promise.allSettled(others.flatMap(({ peerUrls }) => peerUrls).map(ask)).then(() => end());
  });
}

/**
 * Whether another timeline has taken this member's place: it has half of the members, so this side
 * can have no majority, or the operator has told it to grow.
 */
function isLeftBehind(
  data: OwnData,
  answer: Identified,
  theirMembers: readonly ListedMember[],
  { initialMembers }: InitialClusterOptions,
): boolean {
  if (!hasHadLeader(data.log) || isRemovedBy(answer, data)) return true;
  const [own, theirId] = [timelineOf(data), answer.standing.timeline?.id];
  // They run on older disks than this one.
  if (theirId && (theirId === own?.id || descendsFrom(own, theirId))) return false;
  const started = theirMembers.filter(({ clientUrls }) => clientUrls.length > 0);
  return 2 * started.length >= initialMembers.length || answer.standing.history?.isGrown === true;
}
