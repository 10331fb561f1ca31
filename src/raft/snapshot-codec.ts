/** Raft snapshots and configurations as protobuf, for the WAL, the snapshot files and other members. */
import * as raftpb from '../proto/generated/raftpb.js';
import { type ProtoReader, WIRE_BYTES, WIRE_VARINT } from '../proto/wire.js';
import { type ConfState, EMPTY_SNAPSHOT, type NodeId, type Snapshot } from './types.js';

/** What a reader refuses, by throwing. The generated decoders cannot refuse numbers or long lists. */
export interface ReadLimits {
  /** Reads a term or an index. */
  readNumber(reader: ProtoReader): number;
  addId(list: NodeId[], id: NodeId): void;
}

const FILE_LIMITS: ReadLimits = {
  readNumber: (reader) => reader.exactNumber(),
  addId: (list, id) => list.push(id),
};

/** Like etcd, writes all fields of the metadata, and the data only if there is any. */
export function encodeSnapshot({ data, metadata }: Snapshot): Buffer {
  return raftpb.Snapshot.encode({ data: data.length > 0 ? data : undefined, metadata });
}

/** The data is a view of the reader's bytes. Throws WireError. */
export function readSnapshot(reader: ProtoReader, limits = FILE_LIMITS): Snapshot {
  let { data, metadata } = EMPTY_SNAPSHOT;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 0x0a) data = reader.bytes();
    else if (tag === 0x12) metadata = readMetadata(reader, limits);
    else reader.skip(tag);
  }
  return { data, metadata };
}

function readMetadata(reader: ProtoReader, limits: ReadLimits): Snapshot['metadata'] {
  let { confState, index, term } = EMPTY_SNAPSHOT.metadata;
  const outerEnd = reader.enter();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 0x0a) confState = readConfState(reader, limits);
    else if (tag === 0x10) index = limits.readNumber(reader);
    else if (tag === 0x18) term = limits.readNumber(reader);
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return { confState, index, term };
}

/** Reads a field that holds a configuration, after its tag. Ids may be packed. Throws WireError. */
export function readConfState(reader: ProtoReader, limits = FILE_LIMITS): ConfState {
  const lists: [NodeId[], NodeId[], NodeId[], NodeId[]] = [[], [], [], []];
  let autoLeave = false;
  const outerEnd = reader.enter();
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    const list = lists[(tag >>> 3) - 1];
    if (list !== undefined && (tag & 7) === WIRE_VARINT) limits.addId(list, reader.uint64());
    else if (list !== undefined && (tag & 7) === WIRE_BYTES) {
      const stateEnd = reader.enter();
      while (!reader.isAtEnd) limits.addId(list, reader.uint64());
      reader.leave(stateEnd);
    } else if (tag === 0x28) autoLeave = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  const [voters, learners, votersOutgoing, learnersNext] = lists;
  return { voters, learners, votersOutgoing, learnersNext, autoLeave };
}
