import { createHash } from 'node:crypto';
import type { Random } from '../base/random.js';

/** The first eight bytes of a SHA-1. etcd creates the ids of members and clusters like this. */
function sha1Id(bytes: Buffer): bigint {
  return createHash('sha1').update(bytes).digest().readBigUInt64BE(0);
}

/**
 * The id of a member. It depends on the sorted peer URLs, the cluster's token and, for members added to a
 * running cluster, the time in Unix seconds.
 */
export function memberId(peerUrls: readonly string[], token: string, unixSeconds?: number): bigint {
  const time = unixSeconds === undefined ? '' : String(unixSeconds);
  return sha1Id(Buffer.from([...peerUrls].sort().join('') + token + time, 'utf8'));
}

/** The id of a cluster. It depends on the ids of its first members in ascending order. */
export function clusterId(memberIds: readonly bigint[]): bigint {
  const bytes = Buffer.allocUnsafe(memberIds.length * 8);
  const ascending = [...memberIds].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  ascending.forEach((id, position) => {
    bytes.writeBigUInt64BE(id, position * 8);
  });
  return sha1Id(bytes);
}

/** Formats an id like etcd's tools and files: lower-case hexadecimal without padding. */
export function formatId(id: bigint): string {
  return id.toString(16);
}

/** See `WitnessUse`. */
export const newLineage = (random: Random): string => random.bytes(16).toString('hex');
