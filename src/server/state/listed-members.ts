import { encodeV2Store, type V2Membership } from '../../storage/snap/index.js';
import { supports } from './releases.js';

const NOTHING = Buffer.alloc(0);

/**
 * The list of members in a snapshot's message, in addition to the database. Empty if no member needs it any
 * more.
 */
export function listedMembers(membership: V2Membership): Buffer {
  const needsNoList = supports(membership.clusterVersion, 'snapshotsWithoutMembers') === true;
  return needsNoList ? NOTHING : encodeV2Store(membership);
}
