/** The package for programs that call `require('kvorum')`. */
import type * as library from './index.js' with { 'resolution-mode': 'import' };

const { isSandboxed }: { isSandboxed: boolean } = require('../../../bin/library.cjs');

const loadNow = (): typeof library => require('../../programs/library/index.cjs');

/** Jest refuses `import()`. */
const load = async (): Promise<typeof library> => (isSandboxed ? loadNow() : import('./index.js'));

/** The function of this name, which loads the library when it is called. */
function loading<Name extends 'startServer' | 'startCluster'>(name: Name): (typeof library)[Name] {
  const start = async (...args: unknown[]) => Reflect.apply((await load())[name], undefined, args);
  return start as (typeof library)[Name];
}

const kvorum: Pick<typeof library, 'startServer' | 'startCluster' | 'defaultConfig'> = {
  startServer: loading('startServer'),
  startCluster: loading('startCluster'),
  defaultConfig: (overrides) => loadNow().defaultConfig(overrides),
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
