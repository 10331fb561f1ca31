/**
 * With `--cluster-size`, the volume of a removed member may be reused when the cluster grows again.
 * Its data need not show the removal, and a cluster that was restored since has no record of it.
 */
import type { Scope } from '../base/scope.js';
import type { ClusterQueries } from '../peer/index.js';
import { clusterIdOf, type InitialClusterOptions } from '../server/state/initial-cluster.js';
import { identify } from './identity.js';
import type { OwnData } from './landmarks.js';
import { hasHadLeader } from './raft-log.js';
import type { TimelineFile } from './timeline-file.js';
import { otherSideOf } from './timeline-judge.js';

/** Members that start at the same time need this long before they answer each other. */
const PATIENCE_MS = 3000;

/**
 * Checks whether a quorum of this member's cluster runs without this data: without its id, or on
 * another timeline. If so, returns that cluster's revision. Returns undefined if nobody confirms it
 * in time or, with `trustsFirstAnswer`, as soon as any member lists this one.
 */
export function findClusterWithout(
  data: OwnData & { readonly timelineFile: TimelineFile },
  options: InitialClusterOptions & { readonly trustsFirstAnswer: boolean },
  { queries, scope }: { readonly queries: ClusterQueries; readonly scope: Scope },
): Promise<number | undefined> {
  return new Promise((resolve) => {
    const cancel = scope.setTimeout(() => resolve(undefined), PATIENCE_MS);
    const end = (revision?: number): void => {
      cancel();
      resolve(revision);
    };
    const isWithout = async (url: string): Promise<boolean> => {
      const askedUnixMs = scope.unixMs();
      const { relation, standing } = await identify(url, data, queries);
      if (relation === 'other-timeline') {
        // Data that clients have written since that timeline began is never given up for it.
        const answer = { relation, standing, askedUnixMs, answeredUnixMs: scope.unixMs() };
        const { timeline, beganUnixMs } = otherSideOf(answer, { peerUrls: [url] });
        const { lastWriteUnixMs, outlasted } = data.timelineFile;
        if (!timeline || !hasHadLeader(data.log)) return true;
        return lastWriteUnixMs < beganUnixMs && !outlasted.includes(timeline.id);
      }
      // This disk may be from a cluster with an earlier token.
      if (relation === 'other-cluster') return standing.clusterId === clusterIdOf(options);
      const { members } = await queries.members(url);
      const isListed = members.some(({ id }) => id === data.log.memberId);
      if (isListed && options.trustsFirstAnswer) end();
      return !isListed && standing.clusterId === clusterIdOf(options);
    };
    const ask = async (url: string): Promise<void> => {
      if (!(await isWithout(url))) return;
      // The member answers this request only after a quorum has confirmed it, so the next answers
      // are current.
      await queries.isDowngradeEnabled(url);
      const position = await queries.fact([url], 'position');
      if (position && (await isWithout(url))) end(position.revision);
    };
    const others = options.initialMembers.filter(({ name }) => name !== options.name);
    void Promise.allSettled(others.flatMap(({ peerUrls }) => peerUrls).map(ask)).then(() => end());
  });
}
