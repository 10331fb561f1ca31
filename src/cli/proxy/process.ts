import { writeSync } from 'node:fs';
import type { Logger } from '../../base/logger.js';
import { describeFailure, stopOnSignals, watchProcess } from '../../daemon/daemon.js';
import { notifyReady } from '../../daemon/service-notify.js';
import { systemResolver } from '../../discovery/index.js';
import type { DiscoveredEndpoint } from '../../discovery/srv-lookup.js';
import { createLogger, INITIAL_LOGGING } from '../../logging/log.js';
import { discoverEndpoints } from '../../proxy/endpoints.js';
import { CommandError, EXIT } from '../framework/exit.js';
import type { OptionValues } from '../framework/options.js';

/** The dependencies of the proxy commands. */
export interface ProxyContext {
  readonly options: OptionValues;
}

/** A proxy that runs in this process. */
export interface RunningProxy {
  stop(): Promise<void>;
}

/**
 * Starts a proxy and stops it on signals. It logs in the same format as the server.
 * @throws CommandError if it cannot start; the reason is already logged
 */
export async function runService(
  level: 'info' | 'debug',
  start: (logger: Logger) => Promise<RunningProxy>,
): Promise<void> {
  const logger = createLogger({ ...INITIAL_LOGGING, level }, 'cli/proxy');
  watchProcess(() => logger);
  logger.info('Running: ', { args: process.argv.slice(1) });
  try {
    let proxy: RunningProxy | undefined;
    stopOnSignals({ stop: async () => proxy?.stop() }, logger);
    proxy = await start(logger);
    await notifyReady(process.env, logger);
  } catch (error) {
    await logger.close();
    throw error instanceof CommandError ? error : failure(describeFailure(error));
  }
}

/** An error that explains why a proxy does not start, without the usage text. */
export function failure(reason: string): CommandError {
  writeSync(2, `${reason}\n`);
  return new CommandError(EXIT.error, '');
}

/** The endpoints found with `--discovery-srv` and its related flags. */
export function discoveredEndpoints(
  options: OptionValues,
  logger: Logger,
): Promise<DiscoveredEndpoint[]> {
  const settings = {
    domain: options.text('discovery-srv'),
    serviceSuffix: options.text('discovery-srv-name'),
    insecure: options.boolean('insecure-discovery'),
  };
  return discoverEndpoints(settings, { logger, resolver: systemResolver });
}
