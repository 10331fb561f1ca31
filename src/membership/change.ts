import type { Addresses, Landmark, Member, WitnessUse } from './member.js';

/** One change of the membership, from an applied configuration change. */
export type MembershipChange =
  | {
      readonly kind: 'add';
      readonly member: Member;
      /** The limit that the proposing member has checked; undefined: it is an etcd, and each member checks its own. */
      readonly maxLearners?: number | undefined;
    }
  | { readonly kind: 'promote'; readonly id: bigint }
  | {
      readonly kind: 'update';
      readonly id: bigint;
      readonly peerUrls: readonly string[];
      /** Unchanged. Some releases of etcd take the member for a voter if this is missing. */
      readonly isLearner?: boolean;
      /** Sets the size of a numbered cluster. An etcd ignores it. */
      readonly clusterSize?: number | undefined;
      /** Known once it is applied. */
      readonly entry?: Landmark;
    }
  | {
      /** To an etcd it is an update of the member that has proposed it. */
      readonly kind: 'move';
      readonly id: bigint;
      readonly peerUrls: readonly string[];
      readonly isLearner: boolean;
      readonly addresses: Addresses;
      /** The new one, if the cluster has used a witness. */
      readonly lineage: string | undefined;
      /** Known once it is applied. */
      readonly entry?: Landmark;
    }
  | {
      readonly kind: 'remove';
      readonly id: bigint;
      /** Its entry, if a forced start has written it. Known once it is applied. */
      readonly forcedIndex?: number;
    }
  | {
      /** To an etcd it is an update of this voter that changes nothing. */
      readonly kind: 'witness';
      readonly id: bigint;
      readonly peerUrls: readonly string[];
      /** In a proposal, any epoch but 0 stands for the index that its entry will have. */
      readonly witness: WitnessUse;
    };

/** The id of the changed member. */
export function changedId(change: MembershipChange): bigint {
  return change.kind === 'add' ? change.member.id : change.id;
}
