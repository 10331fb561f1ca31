import { systemClock } from '../../base/clock.js';
import { splitAddresses } from '../../base/go/endpoint.js';
import type { Logger } from '../../base/logger.js';
import { maxOpenFiles } from '../../base/process-limits.js';
import { joinHostPort } from '../../discovery/srv-lookup.js';
import { parseHostPort } from '../../proxy/endpoints.js';
import { GrpcProxy, type ListeningAddress } from '../../proxy/grpc/grpc-proxy.js';
import { memberTls, type ServingTls, servingTls } from '../../proxy/grpc/tls.js';
import type { Command, CommandGroup } from '../framework/command.js';
import type { OptionValues } from '../framework/options.js';
import { GRPC_PROXY_OPTIONS } from './grpc-proxy-options.js';
import { discoveredEndpoints, failure, type ProxyContext, runService } from './process.js';

/** Files that are not client connections: the log, the listeners, connections to members. */
const RESERVED_FILES = 150;
/**
 * The transport accepts requests that are larger than the limit by this much, so that they can be refused
 * with a better error.
 */
const RECEIVE_MARGIN_BYTES = 4 * 1024 * 1024;
const VERSIONS = { 'TLS1.2': 'TLSv1.2', 'TLS1.3': 'TLSv1.3' } as const;

const start: Command<ProxyContext> = {
  usage: 'grpc-proxy start',
  summary: 'Serves gRPC calls in front of a cluster',
  options: GRPC_PROXY_OPTIONS,
  async run({ options }) {
    checkOptions(options);
    const level = options.boolean('debug') ? 'debug' : 'info';
    await runService(level, (logger) => startGrpcProxy(options, logger));
  },
};

export const grpcProxyCommands: CommandGroup<ProxyContext> = {
  summary: 'A proxy for gRPC calls',
  options: [],
  commands: { start },
};

/** @throws CommandError with etcd's text, or with the alternative to an option that is not supported */
function checkOptions(options: OptionValues): void {
  const prefix = options.text('resolver-prefix');
  const ttl = options.integer('resolver-ttl');
  if (prefix !== '' && ttl < 1) throw failure(`invalid resolver-ttl ${ttl}`);
  if (prefix === '' && ttl > 0) throw failure('invalid resolver-prefix ""');
  if (prefix !== '' && options.text('advertise-client-url') === '') {
    throw failure('invalid advertise-client-url ""');
  }
  if (options.boolean('auto-tls') && options.integer('self-signed-cert-validity') === 0) {
    throw failure('selfSignedCertValidity is invalid,it should be greater than 0');
  }
  if (options.text('client-crl-file') !== '' && options.text('trusted-ca-file') === '') {
    throw failure(
      '--client-crl-file needs --trusted-ca-file: otherwise clients need no certificate',
    );
  }
  if (options.text('experimental-leasing-prefix') !== '') {
    const instead = 'omit it, and use serializable reads where slightly old data is acceptable';
    throw failure(`--experimental-leasing-prefix is not supported: ${instead}`);
  }
}

function tlsVersion(options: OptionValues, flag: 'tls-min-version' | 'tls-max-version') {
  const text = options.text(flag);
  if (text === '') return flag === 'tls-min-version' ? VERSIONS['TLS1.2'] : VERSIONS['TLS1.3'];
  if (text === 'TLS1.2' || text === 'TLS1.3') return VERSIONS[text];
  const known = '(must be one of: TLS1.2, TLS1.3)';
  throw failure(`${flag} is invalid: unexpected TLS version ${JSON.stringify(text)} ${known}`);
}

function listOf(options: OptionValues, name: string): string[] {
  return options
    .text(name)
    .split(',')
    .filter((word) => word !== '');
}

async function startGrpcProxy(options: OptionValues, logger: Logger): Promise<GrpcProxy> {
  const tools = { clock: systemClock, logger };
  warnAboutUnusedFlags(options, logger);
  const address = parseAddress(options.text('listen-addr'));
  const tls = servingTls(servingSettings(options), tools);
  const metrics = metricsAddress(options.text('metrics-addr'), tls !== undefined);
  const connectors = memberTls(
    {
      certFile: options.text('cert'),
      keyFile: options.text('key'),
      trustedCaFile: options.text('cacert'),
      skipVerify: options.boolean('insecure-skip-tls-verify'),
    },
    tools,
  );
  const discovered = await discoveredEndpoints(options, logger);
  const maxSendBytes = options.integer('max-send-bytes');
  const proxy = new GrpcProxy(
    {
      address,
      metrics,
      tls,
      maxConnections: Math.max(1, maxOpenFiles() - RESERVED_FILES),
      transport: {
        maxReceiveBytes: maxSendBytes + RECEIVE_MARGIN_BYTES,
        maxConcurrentStreams: options.integer('max-concurrent-streams'),
        keepaliveMinTimeMs: options.duration('grpc-keepalive-min-time'),
        keepaliveIntervalMs: options.duration('grpc-keepalive-interval'),
        keepaliveTimeoutMs: options.duration('grpc-keepalive-timeout'),
      },
      upstream: {
        endpoints:
          discovered.length > 0
            ? discovered.map(({ url }) => url)
            : splitAddresses(options.text('endpoints')),
        maxSendBytes,
        maxReceiveBytes: options.integer('max-recv-bytes'),
        keepaliveTimeMs: options.duration('dial-keepalive-time'),
        keepaliveTimeoutMs: options.duration('dial-keepalive-timeout'),
        keepaliveWithoutCalls: options.boolean('permit-without-stream'),
      },
      namespace: options.text('namespace'),
      isListed: options.boolean('experimental-serializable-ordering'),
      members: {
        advertisedUrl: options.text('advertise-client-url'),
        prefix: options.text('resolver-prefix'),
        ttlSeconds: options.integer('resolver-ttl'),
      },
    },
    { ...tools, ...connectors },
  );
  await proxy.start();
  return proxy;
}

function servingSettings(options: OptionValues): ServingTls {
  const { host, port } = parseAddress(options.text('listen-addr'));
  return {
    certFile: options.text('cert-file'),
    keyFile: options.text('key-file'),
    trustedCaFile: options.text('trusted-ca-file'),
    revocationListFile: options.text('client-crl-file'),
    autoTls: options.boolean('auto-tls'),
    dataDir: options.text('data-dir'),
    host: joinHostPort(host, port),
    validityYears: options.integer('self-signed-cert-validity'),
    cipherSuites: listOf(options, 'listen-cipher-suites'),
    minVersion: tlsVersion(options, 'tls-min-version'),
    maxVersion: tlsVersion(options, 'tls-max-version'),
  };
}

/** Logs one line for each accepted flag that has no effect. */
function warnAboutUnusedFlags(options: OptionValues, logger: Logger): void {
  const missing = {
    'enable-pprof': 'use node --inspect for profiles',
    'experimental-enable-grpc-logging': 'see the call counters at /proxy/metrics',
    'endpoints-auto-sync-interval': 'list all members with --endpoints, or use --discovery-srv',
  };
  for (const [flag, instead] of Object.entries(missing)) {
    const text = options.text(flag);
    if (text === 'false' || text === '0s' || text === '0') continue;
    logger.warn('this flag is accepted but has no effect', { flag: `--${flag}`, instead });
  }
}

function parseAddress(text: string): { host: string; port: number } {
  const address = parseHostPort(text);
  if (address === undefined) throw failure(`listen tcp: address ${text}: must be host:port`);
  return address;
}

function metricsAddress(text: string, hasTls: boolean): ListeningAddress | undefined {
  if (text === '') return undefined;
  const [, scheme, rest = ''] = /^(https?):\/\/([^/]*)\/?$/.exec(text) ?? [];
  const address = parseHostPort(rest);
  if (scheme === undefined || address === undefined) {
    throw failure(
      `cannot parse ${JSON.stringify(text)}: must be http://host:port or https://host:port`,
    );
  }
  if (scheme === 'https' && !hasTls) {
    throw failure(`--metrics-addr ${text} needs --cert-file and --key-file, or --auto-tls`);
  }
  return { ...address, isSecure: scheme === 'https' };
}
