import {
  booleanOption,
  durationOption,
  listOption,
  type OptionSpec,
  sizeOption,
  textOption,
} from '../framework/options.js';

/** Options of every command. Each can also be set with a variable: `--endpoints`, ETCDCTL_ENDPOINTS. */
export const GLOBAL_OPTIONS: readonly OptionSpec[] = [
  listOption('endpoints', '127.0.0.1:2379', 'addresses of the servers'),
  booleanOption('debug', 'show the settings in use'),
  {
    ...textOption('write-out', 'simple', 'output: fields, json, protobuf, simple, table or yaml'),
    short: 'w',
  },
  booleanOption('hex', 'print keys and values as hex bytes'),
  durationOption('dial-timeout', '2s', 'timeout of connecting'),
  durationOption('command-timeout', '5s', 'timeout of a request'),
  durationOption('keepalive-time', '2s', 'idle time before a connection is probed'),
  durationOption('keepalive-timeout', '6s', 'timeout of a probe'),
  sizeOption('max-request-bytes', '0', 'size limit of requests, 0 for 2 MiB'),
  sizeOption('max-recv-bytes', '0', 'size limit of responses, 0 for no limit'),
  { ...booleanOption('insecure-transport', 'connect without TLS'), defaultText: 'true' },
  {
    ...booleanOption('insecure-discovery', 'accept insecure endpoints from SRV records'),
    defaultText: 'true',
  },
  booleanOption('insecure-skip-tls-verify', 'trust any server certificate'),
  textOption('cert', '', 'client certificate file'),
  textOption('key', '', 'client key file'),
  textOption('cacert', '', 'file of trusted CAs'),
  textOption('auth-jwt-token', '', 'token to authenticate with'),
  textOption('user', '', 'user name, or name:password'),
  textOption('password', '', 'password'),
  { ...textOption('discovery-srv', '', 'domain whose SRV records name the servers'), short: 'd' },
  textOption('discovery-srv-name', '', 'service name of those SRV records'),
];

/** `dial-timeout` is read from ETCDCTL_DIAL_TIMEOUT. */
export function variableName(optionName: string): string {
  return `ETCDCTL_${optionName.toUpperCase().replaceAll('-', '_')}`;
}
