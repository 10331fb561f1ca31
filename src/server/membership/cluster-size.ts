import { errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { MAX_CLUSTER_SIZE, numberedMembers } from '../../base/numbered-members.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, type Member, quorumOf } from '../../membership/index.js';
import { PeerRequestError, type ResizeRequest } from '../../peer/index.js';
import { type Disk, readWholeFile } from '../../storage/disk.js';
import { writeSmallFile } from '../../storage/write-blocks.js';
import type { InitialMember } from '../options.js';
import type { PeerLink } from '../peer-link.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { MembershipChanges } from './membership-changes.js';
import { HEALTH_INTERVAL_MS, isConnectedSince } from './strict-reconfig.js';

/** A file has one or two numbers. */
const MAX_FILE_BYTES = 64;
/** `kvorum resize` waits 5 s for the answer. */
const LOG_PATIENCE_MS = 2000;

export interface ClusterSizeOptions {
  readonly localId: bigint;
  readonly firstMembers: readonly InitialMember[];
  readonly sizeFile: string;
  readonly sizeAskedFile: string;
}

export interface ClusterSizeDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly disk: Disk;
  readonly cluster: Cluster;
  readonly peers: Pick<PeerLink, 'activeSinceMs'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly membership: Pick<MembershipChanges, 'remove' | 'setSize'>;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'lastTerm' | 'lastIndex'>;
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
 * What running members do for `--cluster-size`. A new member joins like one that has lost its data
 * (`Replacements`). A member that stays shrinks the cluster in three steps:
 *
 * 1. It checks that those who stay are a quorum.
 * 2. It logs the new size. The leaving members keep running with their old flags for a while, and
 *    would otherwise join again.
 * 3. It removes the leaving members, the silent ones first, so that each step leaves a quorum.
 *
 * After a crash, the same request completes the change, and a request with the old size reverts it.
 *
 * Growing and reverting must work without a quorum. So each member that is asked stores the size in
 * a file, which is valid until the Raft log has a later size. A leader logs it at once, any other
 * member before it admits a new member.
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

  /**
   * Who may join; call it after a linearizable read. A running member's own `--cluster-size` may be
   * outdated, so it does not count.
   * @throws EtcdError if the size cannot be logged
   */
  async admitted(): Promise<readonly InitialMember[]> {
    const { cluster, membership } = this.#dependencies;
    const asked = await this.#readAsked();
    const logged = cluster.loggedSize?.size;
    if (asked !== undefined && logged !== undefined && asked !== logged)
      await membership.setSize(asked);
    return numberedMembers(this.#options.firstMembers, asked ?? logged ?? MAX_CLUSTER_SIZE);
  }

  /**
   * The size in the file, unless the Raft log has a later one. If the file has no
   * position, every logged size counts as later.
   */
  async #readAsked(): Promise<number | undefined> {
    const [size] = await this.#readNumbers(this.#options.sizeFile);
    const [term = 0, index = 0] = await this.#readNumbers(this.#options.sizeAskedFile);
    const logged = this.#dependencies.cluster.loggedSize;
    const isOutdated = logged !== undefined && (logged.term - term || logged.index - index) > 0;
    return isOutdated ? undefined : size;
  }

  async #readNumbers(path: string): Promise<number[]> {
    const { disk } = this.#dependencies;
    const bytes = (await disk.exists(path)) ? await readWholeFile(disk, path, MAX_FILE_BYTES) : [];
    return Buffer.from(bytes).toString().split(' ').map(Number).filter(Boolean);
  }

  /** In this order, a crash cannot make an outdated size count again. */
  async #storeAsked(size: number): Promise<void> {
    const { disk, driver } = this.#dependencies;
    const { lastTerm, lastIndex } = driver;
    await writeSmallFile(disk, this.#options.sizeFile, String(size));
    await writeSmallFile(disk, this.#options.sizeAskedFile, `${lastTerm} ${lastIndex}`);
  }

  /** @throws PeerRequestError if it is refused, or EtcdError if a step fails */
  async resize(request: ResizeRequest): Promise<void> {
    const { reads, membership, driver, scope, logger } = this.#dependencies;
    const { size, removes } = request;
    if (!removes) {
      await this.#storeAsked(size);
      // All are asked at the same time, and Raft takes only one change at a time.
      if (driver.isLeader)
        await Promise.race([membership.setSize(size), scope.sleep(LOG_PATIENCE_MS)]).catch(
          () => {},
        );
      return;
    }
    await reads.ready().catch((error: unknown) => refuse(`no quorum: ${errorText(error)}`));
    this.#nextLeaver(size);
    await this.#storeAsked(size);
    await membership.setSize(size);
    for (let removed = 0; removed < MAX_CLUSTER_SIZE; removed++) {
      // Another member may have admitted a new one before it learned of the size.
      await reads.ready();
      const leaver = this.#nextLeaver(size);
      if (leaver === undefined) return;
      logger.info('removing a member beyond the size of the cluster', { name: leaver.name, size });
      await membership.remove(leaver.id);
    }
    refuse('the removed members keep returning');
  }

  /**
   * Refuses unless the cluster works without all leaving members, also without
   * `--strict-reconfig-check`.
   */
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
