import { crc32c } from '../../../base/crc32c.js';
import { formatId } from '../../../membership/index.js';
import type { WitnessRecord } from '../../../raft/index.js';

/** A record as the witness stores it: one line of JSON, with a checksum of its other fields. */
export interface StoredRecord extends WitnessRecord {
  /** See `WitnessUse`. */
  readonly lineage: string;
  /** Rises with each write, so that no two records are equal, and an old one can be recognised. */
  readonly sequence: number;
}

/**
 * Written instead of `leader` when another cluster asks whether the record is in use. Raft reserves
 * this id.
 */
export const KNOCK = 0xffff_ffff_ffff_ffffn;

export const RECORD_NAME = 'witness';
const FORMAT = 'kvorum-witness-1';

export function encodeRecord(record: StoredRecord): Buffer {
  const { lineage, epoch, sequence, term } = record;
  const ids = { leader: formatId(record.leader), members: record.members.map(formatId) };
  const fields = { format: FORMAT, lineage, epoch, sequence, term, ...ids };
  const crc = crc32c(Buffer.from(JSON.stringify(fields)));
  return Buffer.from(`${JSON.stringify({ ...fields, crc })}\n`);
}

/** Undefined for anything that {@link encodeRecord} has not written. */
export function decodeRecord(bytes: Buffer): StoredRecord | undefined {
  try {
    const fields = JSON.parse(bytes.toString('utf8')) as Record<string, unknown>;
    const record = {
      lineage: String(fields.lineage),
      epoch: Number(fields.epoch),
      sequence: Number(fields.sequence),
      term: Number(fields.term),
      leader: BigInt(`0x${fields.leader}`),
      members: (fields.members as unknown[]).map((id) => BigInt(`0x${id}`)),
    };
    return encodeRecord(record).equals(bytes) ? record : undefined;
  } catch {
    return undefined;
  }
}
