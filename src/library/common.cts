/** The package for programs that call `require('kvorum')`. */
import type * as library from './index.js' with { 'resolution-mode': 'import' };

const kvorum: Pick<
  typeof library,
  'startServer' | 'startCluster' | 'defaultConfig'
> = require('../../programs/library/index.cjs');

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
