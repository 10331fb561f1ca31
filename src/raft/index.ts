/**
 * The Raft module: the consensus state machine (Raft paper and thesis), structured like etcd-io/raft. {@link
 * RawNode} is one member; {@link MemoryStorage} keeps its log in memory.
 */
export {
  confChangeOfEntry,
  decodeConfChange,
  decodeConfChangeV2,
  encodeConfChange,
} from './confchange/codec.js';
export {
  type AnyConfChange,
  type ConfChange,
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  confChangeEntryType,
  isConfChangeV2,
  toConfChangeV2,
} from './confchange/types.js';
export {
  entriesSizeBytes,
  entrySizeBytes,
  fittingCount,
  NO_LIMIT,
  payloadsSizeBytes,
} from './entry-size.js';
export * from './errors.js';
export { reportOf, withReport } from './extensions.js';
export { MemoryStorage } from './memory-storage.js';
export {
  createMessage,
  isLocalMessageType,
  isLocalTarget,
  type MessageFields,
} from './messages.js';
export { DEFAULT_MESSAGE_SIZE_BYTES, type RaftOptions } from './options.js';
export { type BootstrapPeer, type RaftView, RawNode } from './raw-node.js';
export type { Ready } from './ready.js';
export { encodeSnapshot, type ReadLimits, readSnapshot } from './snapshot-codec.js';
export type { ProgressStatus } from './status.js';
export type { EvictedEntries, Storage } from './storage.js';
export { type Configuration, formatConfiguration, isJoint } from './tracker/configuration.js';
export { ProgressState } from './tracker/progress.js';
export * from './types.js';
export type { WitnessRecord } from './witness/state.js';
