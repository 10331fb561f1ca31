export { Downgrades } from './downgrade.js';
export { VersionMonitor } from './version-monitor.js';
