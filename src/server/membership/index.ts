/** Changes of the membership and of the leadership while the cluster runs. */

export { ClusterSize } from './cluster-size.js';
export {
  ConfChangeApplier,
  type ConfChangeApplierDependencies,
  type ConfChangeApplierOptions,
  type ConfChangeOutcome,
  type MemberConnections,
} from './conf-change-applier.js';
export {
  Leadership,
  type LeadershipDependencies,
  type LeadershipOptions,
} from './leadership.js';
export {
  type Addition,
  type MembershipChangeDependencies,
  type MembershipChangeOptions,
  MembershipChanges,
} from './membership-changes.js';
export { Mover } from './mover.js';
export { PreferredLeader } from './preferred-leader.js';
export { PromotionAccess } from './promotion-access.js';
export {
  PromotionForwarder,
  type PromotionForwarderDependencies,
  promotionRefusal,
} from './promotion-forwarding.js';
export {
  ReplacementRefusedError,
  Replacements,
  ReplacementsDisabledError,
} from './replacements.js';
