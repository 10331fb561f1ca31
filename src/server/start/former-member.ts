/**
 * With `--cluster-size`, the disk of a member that has left may come back. It need not know that it
 * has left, and a cluster that was restored since does not remember it.
 */
import type { Scope } from '../../base/scope.js';
import type { ClusterQueries } from '../../peer/index.js';
import { clusterIdOf, type FoundingOptions } from './directory/founding.js';

/** Members that start together answer each other only after this. */
const PATIENCE_MS = 3000;

/**
 * The revision of this member's cluster, if a quorum of that goes on without this id. Undefined if
 * nobody says so in time, or, with `believesFirst`, as soon as somebody lists the id.
 */
export function findClusterWithout(
  memberId: bigint,
  options: FoundingOptions & { readonly believesFirst: boolean },
  { queries, scope }: { readonly queries: ClusterQueries; readonly scope: Scope },
): Promise<number | undefined> {
  return new Promise((resolve) => {
    const cancel = scope.setTimeout(() => resolve(undefined), PATIENCE_MS);
    const end = (revision?: number): void => {
      cancel();
      resolve(revision);
    };
    const lacksId = async (url: string): Promise<boolean> => {
      const { clusterId, members } = await queries.members(url);
      const isListed = members.some(({ id }) => id === memberId);
      if (isListed && options.believesFirst) end();
      return !isListed && clusterId === clusterIdOf(options);
    };
    const ask = async (url: string): Promise<void> => {
      if (!(await lacksId(url))) return;
      // It answers only after it has asked a quorum.
      await queries.isDowngradeEnabled(url);
      const position = await queries.fact([url], 'position');
      if (position && (await lacksId(url))) end(position.revision);
    };
    const others = options.initialMembers.filter(({ name }) => name !== options.name);
    void Promise.allSettled(others.flatMap(({ peerUrls }) => peerUrls).map(ask)).then(() => end());
  });
}
