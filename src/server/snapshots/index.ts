/**
 * Transfers the complete state between members.
 *
 * - {@link SnapshotArrivals} decides which snapshot is received while the leader changes.
 * - {@link IncomingSnapshots} receives a leader's snapshot and stages it next to the live backend.
 * - {@link SnapshotInstaller} replaces this member's state with a staged one when Raft accepts it.
 * - {@link recoverStagedBackend} completes that after a crash.
 * - {@link OutgoingSnapshots} sends the current state; {@link LogRetention} keeps the log entries after it.
 */

export { SnapshotArrivals } from './arrivals.js';
export { DatabaseSnapshot } from './database-snapshot.js';
export { FileSnapshot, type SentState } from './file-snapshot.js';
export { includesMember } from './frozen-membership.js';
export { IncomingSnapshots } from './incoming-snapshots.js';
export { SnapshotInstaller } from './install.js';
export { LogRetention } from './log-retention.js';
export { OutgoingSnapshots } from './outgoing-snapshots.js';
export { PeerFormats } from './peer-formats.js';
export { recoverStagedBackend } from './recovery.js';
export { StagingDirectory } from './staging.js';
export { SnapshotTraffic } from './traffic.js';
