import { ProtoReader, ProtoWriter } from '../../proto/wire.js';
import { type Entry, EntryType } from '../../raft/index.js';

/** Encodes etcdserverpb.Metadata {1 NodeID, 2 ClusterID}, which is at the start of every log segment. */
export function encodeMetadata(member: bigint, cluster: bigint): Buffer {
  const writer = new ProtoWriter(64);
  writer.uint64(cluster);
  writer.uint32(0x10);
  writer.uint64(member);
  writer.uint32(0x08);
  return writer.finish();
}

/** Decodes metadata written by {@link encodeMetadata} or by etcd. Throws WireError. */
export function decodeMetadata(metadata: Uint8Array): { memberId: bigint; clusterId: bigint } {
  const reader = new ProtoReader(metadata);
  let member = 0n;
  let cluster = 0n;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 0x08) member = reader.uint64();
    else if (tag === 0x10) cluster = reader.uint64();
    else reader.skip(tag);
  }
  return { memberId: member, clusterId: cluster };
}

const ENTRY_TYPES: ReadonlySet<number> = new Set(Object.values(EntryType));
const isEntryType = (type: number): type is EntryType => ENTRY_TYPES.has(type);

/** Converts an entry to Raft's type. Throws if Raft does not know its type. */
export function asEntry(logged: {
  readonly type: number;
  readonly term: number;
  readonly index: number;
  readonly data: Uint8Array;
}): Entry {
  const { type, term, index, data } = logged;
  if (!isEntryType(type)) throw new Error(`entry ${index} of the log has the unknown type ${type}`);
  return { type, term, index, data };
}
