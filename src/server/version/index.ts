export { Downgrades } from './downgrade.js';
export { VersionMonitor, type VersionMonitorDependencies } from './version-monitor.js';
