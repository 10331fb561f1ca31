export { CorruptionChecker } from './corruption-checker.js';
export { CorruptionMonitor } from './corruption-monitor.js';
export { PeerHashes } from './peer-hashes.js';
export { Scrub } from './scrub.js';
export { StateCheck } from './state-check.js';
