/** The package for programs that call `require('kvorum')`. */
import type * as library from './index.js' with { 'resolution-mode': 'import' };

const { builtins, fromBundle } = require('../../../bin/library.cjs');

/** At the first call: a test may require the package under fake timers, which the server would keep. */
const load = (): typeof library => fromBundle('index');

/** The function of this name, which loads the library when it is called. */
function loading<Name extends 'startServer' | 'startCluster'>(name: Name): (typeof library)[Name] {
  const start = async (...args: unknown[]) => {
    await builtins.importAll(builtins.OF_INDEX);
    return Reflect.apply(load()[name], undefined, args);
  };
  return start as (typeof library)[Name];
}

const kvorum: Pick<typeof library, 'startServer' | 'startCluster' | 'defaultConfig'> = {
  startServer: loading('startServer'),
  startCluster: loading('startCluster'),
  defaultConfig(overrides) {
    builtins.importIndexNow();
    return load().defaultConfig(overrides);
  },
};

declare namespace kvorum {
  export type Cluster = library.Cluster;
  export type ClusterMember = library.ClusterMember;
  export type ClusterOptions = library.ClusterOptions;
  export type Config = library.Config;
  export type FlagSettings = library.FlagSettings;
  export type LogLevel = library.LogLevel;
  export type RunningServer = library.RunningServer;
  export type Server = library.Server;
  export type ServerOptions = library.ServerOptions;
  export type StartDependencies = library.StartDependencies;
}

// @ts-expect-error `erasableSyntaxOnly` is for sources that Node.js runs directly, unlike this one.
export = kvorum;
