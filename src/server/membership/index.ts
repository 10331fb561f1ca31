/** Changes of the membership and of the leadership while the cluster runs. */

export { ClusterSize } from './cluster-size.js';
export { ConfChangeApplier, type ConfChangeOutcome } from './conf-change-applier.js';
export { MembershipChanges } from './membership-changes.js';
export { Mover } from './mover.js';
export { PromotionAccess } from './promotion-access.js';
export { PromotionForwarder, promotionRefusal } from './promotion-forwarding.js';
export {
  ReplacementRefusedError,
  Replacements,
  ReplacementsDisabledError,
} from './replacements.js';
