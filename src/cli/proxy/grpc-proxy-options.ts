import {
  booleanOption,
  durationOption,
  integerOption,
  listOption,
  type OptionSpec,
  sizeOption,
  textOption,
  unsignedOption,
} from '../framework/options.js';

const CLUSTER: readonly OptionSpec[] = [
  listOption('endpoints', '127.0.0.1:2379', 'members of the cluster'),
  durationOption(
    'endpoints-auto-sync-interval',
    '0s',
    'accepted without effect: list all members with --endpoints',
  ),
  textOption('discovery-srv', '', 'domain whose SRV records name the members'),
  textOption('discovery-srv-name', '', 'suffix of the SRV service name'),
  booleanOption('insecure-discovery', 'also use members without TLS from SRV records'),
  textOption('cert', '', 'certificate file shown to members; must not have a common name'),
  textOption('key', '', 'key file of that certificate'),
  textOption('cacert', '', 'file of CAs trusted for members'),
  booleanOption('insecure-skip-tls-verify', 'trust any certificate of a member (for tests)'),
  durationOption('dial-keepalive-time', '30s', 'idle time before a member is probed, 0 for never'),
  durationOption('dial-keepalive-timeout', '20s', 'timeout of a probe'),
  booleanOption('permit-without-stream', 'probe members even while there are no calls'),
  sizeOption('max-send-bytes', '1572864', 'size limit of requests to a member'),
  sizeOption('max-recv-bytes', '2147483647', 'size limit of responses from a member'),
];

const CLIENTS: readonly OptionSpec[] = [
  textOption('listen-addr', '127.0.0.1:23790', 'address to listen on'),
  textOption('metrics-addr', '', 'additional URL for /metrics and /health'),
  textOption('cert-file', '', 'certificate file for clients'),
  textOption('key-file', '', 'key file for clients'),
  textOption('trusted-ca-file', '', 'require client certificates issued by the CAs in this file'),
  textOption('client-crl-file', '', 'file of revoked client certificates'),
  booleanOption('auto-tls', 'serve clients with a self-signed certificate'),
  unsignedOption(
    'self-signed-cert-validity',
    '1',
    'years for which a self-signed certificate is valid',
  ),
  textOption('data-dir', 'default.proxy', 'directory of the self-signed certificate'),
  listOption('listen-cipher-suites', '', 'TLS 1.2 cipher suites, by their Go names'),
  textOption('tls-min-version', 'TLS1.2', 'lowest TLS version: TLS1.2 or TLS1.3'),
  textOption('tls-max-version', '', 'highest TLS version: TLS1.2 or TLS1.3'),
  unsignedOption('max-concurrent-streams', '4294967295', 'limit of open calls per connection'),
  durationOption('grpc-keepalive-min-time', '5s', 'shortest time between pings of a client'),
  durationOption('grpc-keepalive-interval', '2h0m0s', 'idle time before a client is pinged'),
  durationOption('grpc-keepalive-timeout', '20s', 'wait for the answer to a ping'),
];

const BEHAVIOUR: readonly OptionSpec[] = [
  textOption('namespace', '', 'prefix that is added to all keys of clients'),
  textOption('advertise-client-url', '127.0.0.1:23790', 'URL that clients get in the member list'),
  textOption('resolver-prefix', '', 'prefix below which proxies of one cluster register'),
  integerOption('resolver-ttl', 'seconds that a stopped proxy remains in the member list'),
  booleanOption('experimental-serializable-ordering', 'never return an older revision than before'),
  textOption('experimental-leasing-prefix', '', 'not supported'),
  booleanOption('experimental-enable-grpc-logging', 'not supported; see /proxy/metrics'),
  booleanOption('enable-pprof', 'not supported; use node --inspect for profiles'),
  booleanOption('debug', 'log more'),
];

/** The flags of `etcd grpc-proxy start`. */
export const GRPC_PROXY_OPTIONS: readonly OptionSpec[] = [...CLUSTER, ...CLIENTS, ...BEHAVIOUR];
