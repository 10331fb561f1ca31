/** `kvorum/dist/src/config/index.js`: configurations in the form of `kvorum`'s `Config`. */
import * as config from '../../config/index.js';

export * from '../../config/index.js';
export { type TextConfig as Config, textConfig as defaultConfig } from '../../config/index.js';

export type LaunchRequest =
  | Exclude<config.LaunchRequest, { action: 'start' }>
  | {
      readonly action: 'start';
      readonly config: config.TextConfig;
      readonly notices: readonly config.Notice[];
    };

/** The configuration of a command line, its ETCD_* variables and its file. @throws StartError */
export async function loadConfig(
  ...args: Parameters<typeof config.loadConfig>
): Promise<LaunchRequest> {
  const request = await config.loadConfig(...args);
  if (request.action !== 'start') return request;
  return { ...request, config: config.textConfig(request.config) };
}

/** @throws StartError if the settings for a new cluster are invalid */
export function verifyBootstrap(given: config.AnyConfig): config.InitialCluster {
  return config.verifyBootstrap(config.completeConfig(given));
}

export function usesDiscovery(given: config.AnyConfig): boolean {
  return config.usesDiscovery(config.completeConfig(given));
}
