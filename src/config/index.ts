export {
  formatInitialCluster,
  parseInitialCluster,
  usesDiscovery,
  verifyBootstrap,
} from './bootstrap.js';
export type {
  AuthTokenConfig,
  Config,
  DiscoveryConfig,
  LoggingConfig,
  TlsConfig,
} from './config.js';
export type { Environment } from './environment.js';
export {
  dataRefused,
  invalidConfig,
  type Notice,
  StartError,
  type StartReport,
  startFailed,
} from './errors.js';
export { describeFeatures } from './feature-gates.js';
export type { FlagSettings, SizeFlagName } from './flag-settings.js';
export { FLAG_NAMES } from './flags.js';
export {
  type AnyConfig,
  completeConfig,
  type TextConfig,
  textConfig,
} from './forms.js';
export { describeFlags, USAGE } from './help.js';
export { LEGACY_NAMES } from './legacy-flags.js';
export {
  defaultConfig,
  type LaunchRequest,
  loadConfig,
  systemDependencies,
} from './load.js';
export type { LogRotation } from './log-rotation.js';
export { describeSettings } from './settings.js';
export { type ListenUrl, reachable } from './urls.js';
