/** Encodes and decodes the snapshot records of the WAL (walpb.Snapshot). */
import * as walpb from '../../proto/generated/walpb.js';
import { type ProtoReader, WireError } from '../../proto/wire.js';
import { readConfState } from '../../raft/snapshot-codec.js';
import type { ConfState } from '../../raft/types.js';

/** States that a snapshot contains everything up to `index`, so reading may start there. */
export interface WalSnapshot {
  readonly index: number;
  readonly term: number;
  /** The members at `index`; missing in the first record and in logs of etcd before 3.5. */
  readonly confState?: ConfState;
}

const TAG_1_VARINT = 0x08;
const TAG_2_VARINT = 0x10;
const TAG_3_BYTES = 0x1a;

export const encodeWalSnapshot: (snapshot: WalSnapshot) => Uint8Array = walpb.Snapshot.encode;

/** Throws WireError if the bytes are not a snapshot record. */
export function decodeWalSnapshot(reader: ProtoReader): WalSnapshot {
  let index = -1;
  let term = -1;
  let confState: ConfState | undefined;
  while (!reader.isAtEnd) {
    const tag = reader.tag();
    if (tag === TAG_1_VARINT) index = reader.exactNumber();
    else if (tag === TAG_2_VARINT) term = reader.exactNumber();
    else if (tag === TAG_3_BYTES) confState = readConfState(reader);
    else reader.skip(tag);
  }
  if (index < 0 || term < 0) throw new WireError('a snapshot record needs index and term');
  return confState === undefined ? { index, term } : { index, term, confState };
}
