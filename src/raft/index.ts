/**
 * The Raft module: the consensus state machine (Raft paper and thesis), structured like etcd-io/raft. {@link
 * RawNode} is one member; {@link MemoryStorage} keeps its log in memory.
 */
export { confChangeOfEntry, decodeConfChange, encodeConfChange } from './confchange/codec.js';
export {
  type AnyConfChange,
  type ConfChange,
  ConfChangeType,
  confChangeEntryType,
  isConfChangeV2,
} from './confchange/types.js';
export { entriesSizeBytes, fittingCount, NO_LIMIT, payloadsSizeBytes } from './entry-size.js';
export * from './errors.js';
export { reportOf, withReport } from './extensions.js';
export { MemoryStorage } from './memory-storage.js';
export { createMessage, isLocalMessageType, isLocalTarget } from './messages.js';
export { DEFAULT_MESSAGE_SIZE_BYTES } from './options.js';
export { type BootstrapPeer, type RaftView, RawNode } from './raw-node.js';
export { encodeSnapshot, type ReadLimits, readSnapshot } from './snapshot-codec.js';
export type { EvictedEntries } from './storage.js';
export * from './types.js';
export type { WitnessRecord } from './witness/state.js';
