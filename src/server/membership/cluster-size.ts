import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { MAX_CLUSTER_SIZE, numberedMembers } from '../../base/numbered-members.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, type Member, quorumOf } from '../../membership/index.js';
import { type ClusterQueries, PeerRequestError, type ResizeRequest } from '../../peer/index.js';
import { type Disk, readWholeFile } from '../../storage/disk.js';
import { writeSmallFile } from '../../storage/write-blocks.js';
import type { InitialMember } from '../options.js';
import type { PeerLink } from '../peer-link.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { MembershipChanges } from './membership-changes.js';
import { HEALTH_INTERVAL_MS, isConnectedSince } from './strict-reconfig.js';

/** The file has one digit. */
const MAX_FILE_BYTES = 16;

export interface ClusterSizeOptions {
  readonly localId: bigint;
  readonly firstMembers: readonly InitialMember[];
  readonly sizeFile: string;
}

export interface ClusterSizeDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly disk: Disk;
  readonly cluster: Cluster;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly membership: Pick<MembershipChanges, 'remove'>;
  readonly queries: Pick<ClusterQueries, 'resize'>;
}

/** The members that a cluster of this size has no place for. Those without a number stay. */
export function membersBeyond<Listed extends InitialMember>(
  members: readonly Listed[],
  firstMembers: readonly InitialMember[],
  size: number,
): Listed[] {
  const beyond = numberedMembers(firstMembers, MAX_CLUSTER_SIZE).slice(size);
  const urls = beyond.flatMap(({ peerUrls }) => peerUrls);
  return members.filter(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)));
}

/**
 * The part of running members in `--cluster-size`. A new member joins like one that has lost its
 * data (`Replacements`). A member that stays shrinks the cluster in three steps:
 *
 * 1. It checks that those who stay are a quorum.
 * 2. All that it reaches store the new size. The leavers run on with their old flags for a while,
 *    and would join again otherwise.
 * 3. It removes the leavers, the silent ones first, so that each step leaves a quorum.
 *
 * After a crash, the same request completes it, and one with the old size takes it back.
 */
export class ClusterSize {
  readonly #options: ClusterSizeOptions;
  readonly #dependencies: ClusterSizeDependencies;

  constructor(options: ClusterSizeOptions, dependencies: ClusterSizeDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  isNumbered(member: InitialMember): boolean {
    return membersBeyond([member], this.#options.firstMembers, 0).length > 0;
  }

  /** Who may join. A running member's own `--cluster-size` may be outdated, so it does not count. */
  async admitted(): Promise<readonly InitialMember[]> {
    const { firstMembers, sizeFile } = this.#options;
    const { disk } = this.#dependencies;
    const isTold = await disk.exists(sizeFile);
    const bytes = isTold ? await readWholeFile(disk, sizeFile, MAX_FILE_BYTES) : [];
    return numberedMembers(firstMembers, Number(Buffer.from(bytes).toString()) || MAX_CLUSTER_SIZE);
  }

  /** @throws PeerRequestError if it is refused, or EtcdError if a step fails */
  async resize(request: ResizeRequest): Promise<void> {
    const { cluster, reads, peers, queries, membership, disk, logger } = this.#dependencies;
    const { size, removes } = request;
    const store = (): Promise<void> => writeSmallFile(disk, this.#options.sizeFile, String(size));
    if (!removes) return await store();
    await reads.ready().catch((error: unknown) => refuse(`no quorum: ${errorText(error)}`));
    this.#nextLeaver(size);
    await store();
    for (const { id, peerUrls } of cluster.members()) {
      if (peers.activeSinceMs(id) !== undefined)
        await queries.resize(peerUrls, { ...request, removes: false });
    }
    for (let removed = 0; removed < MAX_CLUSTER_SIZE; removed++) {
      // Another member may have let one in before it heard of the size.
      await reads.ready();
      const leaver = this.#nextLeaver(size);
      if (leaver === undefined) return;
      logger.info('removing a member beyond the size of the cluster', { name: leaver.name, size });
      await membership.remove(leaver.id);
    }
    refuse('the removed members keep returning');
  }

  /** Refuses unless the cluster works without all leavers, also without `--strict-reconfig-check`. */
  #nextLeaver(size: number): Member | undefined {
    const { cluster, peers, scope } = this.#dependencies;
    const { localId, firstMembers } = this.#options;
    const leavers = membersBeyond(cluster.members(), firstMembers, size);
    if (leavers.length === 0) return undefined;
    const voters = cluster.votingMembers().filter(({ id }) => !leavers.some((l) => l.id === id));
    if (!voters.some(({ id }) => id === localId)) refuse('it is not a voter that stays');
    const health = { localId, nowMs: scope.nowMs(), voters, peers };
    const isAway = ({ id }: Member): boolean =>
      !isConnectedSince(health, id, health.nowMs - HEALTH_INTERVAL_MS);
    const away = voters.filter(isAway).map(({ name }) => name);
    if (voters.length - away.length < quorumOf(voters.length))
      refuse(`those who stay would have no quorum without ${away.sort().join(', ')}`);
    return leavers.find(isAway) ?? leavers[0];
  }
}

function refuse(reason: string): never {
  throw new PeerRequestError(reason, 412);
}
