/** Encodes and decodes the snapshot records of the log (walpb.Snapshot). */
import { MAX_VARINT_BYTES, writeVarint } from '../../base/varint.js';
import { type ProtoReader, WireError } from '../../proto/wire.js';
import type { ConfState } from '../raft-codec.js';
import { decodeConfState, encodeConfState } from '../raft-codec.js';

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

/** Writes index, term and, if present, conf_state. */
export function encodeWalSnapshot(snapshot: WalSnapshot): Uint8Array {
  const confState =
    snapshot.confState === undefined ? undefined : encodeConfState(snapshot.confState);
  const bytes = new Uint8Array(3 + 3 * MAX_VARINT_BYTES + (confState?.length ?? 0));
  bytes[0] = TAG_1_VARINT;
  let end = writeVarint(bytes, 1, snapshot.index);
  bytes[end] = TAG_2_VARINT;
  end = writeVarint(bytes, end + 1, snapshot.term);
  if (confState !== undefined) {
    bytes[end] = TAG_3_BYTES;
    end = writeVarint(bytes, end + 1, confState.length);
    bytes.set(confState, end);
    end += confState.length;
  }
  return bytes.subarray(0, end);
}

/** Throws WireError if the bytes are not a snapshot record. */
export function decodeWalSnapshot(reader: ProtoReader): WalSnapshot {
  let index = -1;
  let term = -1;
  let confState: ConfState | undefined;
  while (!reader.isAtEnd) {
    const tag = reader.tag();
    if (tag === TAG_1_VARINT) index = reader.exactNumber();
    else if (tag === TAG_2_VARINT) term = reader.exactNumber();
    else if (tag === TAG_3_BYTES) confState = decodeConfState(reader.bytes());
    else reader.skip(tag);
  }
  if (index < 0 || term < 0) throw new WireError('a snapshot record needs index and term');
  return confState === undefined ? { index, term } : { index, term, confState };
}
