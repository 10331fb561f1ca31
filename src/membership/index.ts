export { changedId, type MembershipChange } from './change.js';
export { Cluster, quorumOf, SIZE_KEY, TIMELINE_KEY } from './cluster.js';
export { clusterId, formatId, memberId, newLineage } from './ids.js';
export {
  type DecodedMember,
  decodeMember,
  encodeAddition,
  encodeMember,
  encodeMove,
  encodePromotion,
  encodeUpdate,
} from './json.js';
export type { Destination, Landmark, Member } from './member.js';
export { parseMemberUrls } from './member-urls.js';
