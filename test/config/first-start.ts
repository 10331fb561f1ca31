import { type Environment, loadConfig } from '../../src/config/index.js';
import { systemDependencies } from '../../src/config/load.js';

/** Loads the configuration of a member without data, even if `default.etcd` lies in the working directory. */
export const loadForFirstStart = (argv: readonly string[], environment: Environment) =>
  loadConfig(argv, environment, { ...systemDependencies, hasLog: () => false });

/** Loads the configuration of a member that has data. */
export const loadForRestart = (argv: readonly string[], environment: Environment) =>
  loadConfig(argv, environment, { ...systemDependencies, hasLog: () => true });
