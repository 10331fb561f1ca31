/** `kvorum/config`: configurations in the form of `kvorum`'s `Config`. */
import * as config from '../../config/index.js';

export {
  type Environment,
  type Notice,
  StartError,
  type StartReport,
  type TextConfig as Config,
} from '../../config/index.js';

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
