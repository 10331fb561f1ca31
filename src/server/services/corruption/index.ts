export {
  CorruptionChecker,
  type CorruptionCheckerDependencies,
  DataInconsistencyError,
} from './corruption-checker.js';
export { CorruptionMonitor, type CorruptionMonitorOptions } from './corruption-monitor.js';
export { type PeerHash, PeerHashes } from './peer-hashes.js';
export { Scrub } from './scrub.js';
export { StateCheck } from './state-check.js';
