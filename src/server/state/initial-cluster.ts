import { clusterId, encodeMember, type Member, memberId } from '../../membership/index.js';
import type { BootstrapPeer } from '../../raft/index.js';
import type { InitialMember } from '../options.js';

/** The ids of a member and its cluster. */
export interface Identity {
  readonly memberId: bigint;
  readonly clusterId: bigint;
}

/** The initial members of a cluster, ordered by id, and which of them this one is. */
export interface InitialCluster extends Identity {
  readonly members: readonly Member[];
}

export interface InitialClusterOptions {
  readonly name: string;
  readonly initialMembers: readonly InitialMember[];
  /**
   * With `--cluster-size`, `initialMembers` are those of the present size, and these are those of
   * `--initial-cluster`. They give the cluster its id, by which peers and backup know it at any size.
   */
  readonly firstMembers?: readonly InitialMember[] | undefined;
  /**
   * With `--new-addresses`, both lists above have the new URLs. This is `--initial-cluster` as
   * given, from which the cluster id is computed.
   */
  readonly originalMembers?: readonly InitialMember[] | undefined;
  readonly initialClusterToken: string;
}

/** Undefined while the cluster has the size of its `--initial-cluster`. */
export function changedSizeOf({
  initialMembers,
  firstMembers = initialMembers,
}: InitialClusterOptions): number | undefined {
  return initialMembers.length === firstMembers.length ? undefined : initialMembers.length;
}

export function clusterIdOf(options: Omit<InitialClusterOptions, 'name'>): bigint {
  const {
    initialMembers,
    firstMembers = initialMembers,
    originalMembers = firstMembers,
    initialClusterToken,
  } = options;
  const ids = originalMembers.map(({ peerUrls }) => memberId(peerUrls, initialClusterToken));
  return clusterId(ids.sort((a, b) => (a < b ? -1 : 1)));
}

/**
 * Determines the members of a new cluster. Every member computes the same result: ids depend only on the peer
 * URLs and the token, and members are ordered by id.
 */
export function initialClusterOf(options: InitialClusterOptions): InitialCluster {
  const { initialClusterToken, initialMembers, name: ownName } = options;
  const members = initialMembers.map(
    ({ name, peerUrls }): Member => ({
      id: memberId(peerUrls, initialClusterToken),
      peerUrls,
      isLearner: false,
      name,
      clientUrls: [],
    }),
  );
  members.sort((a, b) => (a.id < b.id ? -1 : 1));
  const own = members.find((member) => member.name === ownName);
  if (own === undefined) throw new Error(`${ownName} is not among the initial members`);
  return { members, memberId: own.id, clusterId: clusterIdOf(options) };
}

/** The entries with which the log of every initial member starts, in Raft's form. */
export function bootstrapPeersOf({ members }: InitialCluster): BootstrapPeer[] {
  return members.map((member) => ({
    id: member.id,
    context: Buffer.from(encodeMember(member), 'utf8'),
  }));
}
