/** The public API of the package `kvorum`. */
import type { AnyConfig } from '../config/index.js';
import type * as embed from '../embed/index.js';
import type { WithSizes } from './options.js';
import { type Server, type ServerOptions, startWithOptions } from './server.js';

export {
  type FlagSettings,
  type TextConfig as Config,
  textConfig as defaultConfig,
} from '../config/index.js';
export { type Cluster, type ClusterOptions, startCluster } from './cluster.js';
export type { ClusterMember } from './member/member.js';
export type { Server, ServerOptions } from './server.js';
export type { LogLevel } from './settings.js';

/** A member that was started with a whole configuration. */
export interface RunningServer
  extends Pick<embed.RunningServer, 'clientUrls' | 'stop' | 'stopped'> {}

type Tool = 'logger' | 'clock' | 'random' | 'resolver';

/** What a member that is started with a whole configuration uses instead of the system's own. */
export interface StartDependencies
  extends Required<Pick<embed.GivenDependencies, Tool>>,
    Omit<embed.GivenDependencies, Tool> {}

/**
 * Starts a member with a whole configuration, such as `defaultConfig({ dataDir })`; resolves when
 * it serves clients. It keeps the process alive until it is stopped.
 */
export function startServer(
  config: AnyConfig,
  dependencies?: Partial<StartDependencies>,
): Promise<RunningServer>;
/** Starts a server with `flags` whose sizes have units: `{ 'quota-backend-bytes': '8Gi' }`. */
export function startServer(options: WithSizes<ServerOptions>): Promise<Server>;
/**
 * Starts an etcd-compatible server in this process; resolves when it serves clients.
 *
 * The defaults are for tests: a free port, data in a temporary directory, no log, and no waiting
 * for the disk. Such a server never keeps the process alive.
 *
 * ```ts
 * const etcd = await startServer();
 * const client = new Etcd3({ hosts: etcd.url });
 * ```
 *
 * Rejects if the port or directory cannot be used, an option is invalid, or a flag unknown or invalid.
 */
export function startServer(options?: ServerOptions): Promise<Server>;
export async function startServer(
  given: AnyConfig | WithSizes<ServerOptions> = {},
  dependencies?: Partial<StartDependencies>,
): Promise<RunningServer | Server> {
  if (!isConfig(given)) return await startWithOptions(given);
  return await (await import('../embed/index.js')).startServer(given, dependencies);
}

function isConfig(given: unknown): given is AnyConfig {
  return typeof given === 'object' && given !== null && 'listenClientUrls' in given;
}
