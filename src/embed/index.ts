/** `kvorum/embed`: a member with its whole configuration and its dependencies. */

import { type AnyConfig, type Config, completeConfig } from '../config/index.js';
import { startServer as startRepairing } from './restarts.js';
import type * as member from './start-server.js';

export { type Config, completeConfig as defaultConfig } from '../config/index.js';
export type { BoundUrls, RunningServer, StartDependencies } from './start-server.js';

export interface GivenDependencies extends Partial<Omit<member.StartDependencies, 'settle'>> {
  /** Completes the configuration once the sockets are open and their ports known. */
  readonly settle?: (config: Config, bound: member.BoundUrls) => AnyConfig | Promise<AnyConfig>;
}

/**
 * Starts a member, and resolves when it serves clients. If an address or the data directory cannot
 * be used, it rejects and leaves nothing open.
 */
export async function startServer(
  config: AnyConfig,
  { settle = (same) => same, ...others }: GivenDependencies = {},
): Promise<member.RunningServer> {
  return await startRepairing(completeConfig(config), {
    ...others,
    settle: async (given, bound) => completeConfig(await settle(given, bound)),
  });
}
