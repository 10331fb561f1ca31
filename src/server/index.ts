export {
  BackendClosedError,
  BackendReplacedError,
  damageBehind,
} from '../storage/backend/index.js';
export { requestName } from './apply/request-name.js';
export { comparesTooMuch } from './kv/compare.js';
export {
  checkRevision,
  hasRevisionFilters,
  isDefaultOrdering,
  rangeOptionsOf,
  streamRange,
} from './kv/range.js';
export { isReadOnlyTxn, isSerializableTxn, readTxn } from './kv/read-txn.js';
export type * from './kv/results.js';
export type { ServerDependencies, ServerOptions, StartActivity, WitnessPlace } from './options.js';
export { CONFIG_OPTIONS } from './options.js';
export type { ClientCall, ProposalCallback } from './replication/proposals.js';
export { KvorumServer } from './server.js';
export { LEAVING_MS, OUT_OF_SERVICE, type ServiceState } from './service-state.js';
export type { WitnessStatus } from './services/witness/index.js';
export { DatabaseSnapshot } from './snapshots/database-snapshot.js';
export { AlarmType } from './state/alarms.js';
export { clusterIdOf } from './state/initial-cluster.js';
export { leaseGrantCost, putCost, txnCost } from './state/quota.js';
export { reportedVersion, supports } from './state/releases.js';
