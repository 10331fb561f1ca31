/** Encodes and decodes the content of a `.snap` file: a raftpb.Snapshot with a checksum. */
import { crc32c } from '../../base/crc32c.js';
import * as snappb from '../../proto/generated/snappb.js';
import { ProtoReader, WireError } from '../../proto/wire.js';
import { encodeSnapshot, readSnapshot } from '../../raft/snapshot-codec.js';
import type { SnapshotMetadata } from '../../raft/types.js';
import { SnapFileError } from './errors.js';

/** raftpb.Snapshot: the log position of a snapshot, and its data. */
export interface RaftSnapshot extends SnapshotMetadata {
  /** The list of members for older releases (see `encodeV2Store`). */
  readonly data: Uint8Array;
}

const TAG_1_VARINT = 0x08;
const TAG_2_BYTES = 0x12;

/** Encodes the whole file. */
export function encodeSnapFile(snapshot: RaftSnapshot): Uint8Array {
  const body = encodeRaftSnapshot(snapshot);
  return snappb.Snapshot.encode({ crc: crc32c(body), data: body });
}

/** Throws {@link SnapFileError}. The data is a view of `bytes`. */
export function decodeSnapFile(bytes: Uint8Array): RaftSnapshot {
  let crc = 0;
  let body: Uint8Array = new Uint8Array(0);
  try {
    const reader = new ProtoReader(bytes);
    while (!reader.isAtEnd) {
      const tag = reader.tag();
      if (tag === TAG_1_VARINT) crc = reader.exactNumber();
      else if (tag === TAG_2_BYTES) body = reader.bytes();
      else reader.skip(tag);
    }
    if (crc === 0 || body.length === 0) throw new SnapFileError('snap: empty snapshot');
    if (crc32c(body) !== crc) throw new SnapFileError('snap: crc mismatch');
    return decodeRaftSnapshot(body);
  } catch (error) {
    if (error instanceof WireError) throw new SnapFileError(`snap: ${error.message}`);
    throw error;
  }
}

function encodeRaftSnapshot({ data, ...metadata }: RaftSnapshot): Uint8Array {
  return encodeSnapshot({ data, metadata });
}

/** Throws WireError. The data is a view of `bytes`. */
function decodeRaftSnapshot(bytes: Uint8Array): RaftSnapshot {
  const { data, metadata } = readSnapshot(new ProtoReader(bytes));
  return { ...metadata, data };
}
