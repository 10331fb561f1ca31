/**
 * With `--cluster-size`, the disk of a member that has left may come back. It need not know that it
 * has left, and a cluster that was restored since does not remember it.
 */
import type { Scope } from '../base/scope.js';
import type { ClusterQueries } from '../peer/index.js';
import { clusterIdOf, type FoundingOptions } from '../server/state/founding.js';
import { identify, type OwnData } from './identity.js';

/** Members that start together answer each other only after this. */
const PATIENCE_MS = 3000;

/**
 * The revision of this member's cluster, if a quorum of that goes on without this data: without its id,
 * or in another history. Undefined if nobody says so in time, or, with `believesFirst`, as soon as
 * somebody counts on it.
 */
export function findClusterWithout(
  data: OwnData,
  options: FoundingOptions & { readonly believesFirst: boolean },
  { queries, scope }: { readonly queries: ClusterQueries; readonly scope: Scope },
): Promise<number | undefined> {
  return new Promise((resolve) => {
    const cancel = scope.setTimeout(() => resolve(undefined), PATIENCE_MS);
    const end = (revision?: number): void => {
      cancel();
      resolve(revision);
    };
    const isWithout = async (url: string): Promise<boolean> => {
      const { relation, standing } = await identify(url, data, queries);
      if (relation === 'other-history') return true;
      // This disk may be from a cluster with an earlier token.
      if (relation === 'other-cluster') return standing.clusterId === clusterIdOf(options);
      const { members } = await queries.members(url);
      const isListed = members.some(({ id }) => id === data.log.memberId);
      if (isListed && options.believesFirst) end();
      return !isListed && standing.clusterId === clusterIdOf(options);
    };
    const ask = async (url: string): Promise<void> => {
      if (!(await isWithout(url))) return;
      // It answers only after it has asked a quorum.
      await queries.isDowngradeEnabled(url);
      const position = await queries.fact([url], 'position');
      if (position && (await isWithout(url))) end(position.revision);
    };
    const others = options.initialMembers.filter(({ name }) => name !== options.name);
    void Promise.allSettled(others.flatMap(({ peerUrls }) => peerUrls).map(ask)).then(() => end());
  });
}
