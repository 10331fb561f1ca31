import type { Clock } from '../base/clock.js';
import { withCause } from '../base/errors.js';
import { certificateDirectory } from '../base/layout.js';
import { isLocalUrl } from '../base/local-url.js';
import type { Logger } from '../base/logger.js';
import { type Config, type ListenUrl, startFailed, type TlsConfig } from '../config/index.js';
import type { PeerTls, PeerUrl } from '../peer/index.js';
import {
  CertificateEnds,
  hasNoCertificate,
  requiresClientCertificates,
  selfSignedFiles,
  TlsAcceptor,
  TlsConnector,
  TlsError,
  type TlsOptions,
} from '../transport/index.js';
import type { BindDependencies, Listeners } from './listeners.js';

export interface TlsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The two sides of TLS. */
export type TlsSide = 'client' | 'peer';

/**
 * Determines the TLS settings of one side, and creates a self-signed certificate if requested. Logs warnings
 * about unusual settings.
 * @throws StartError
 */
export function tlsOptions(
  side: TlsSide,
  config: Config,
  dependencies: TlsDependencies,
): TlsOptions {
  const { logger } = dependencies;
  const { given, urls } = settingsOf(side, config);
  let options = plainOptions(given, config);
  if (given.autoTls && !hasNoCertificate(options)) {
    logger.warn(`ignoring ${side} auto TLS since certs given`);
  } else if (given.autoTls) {
    const files = translateErrors(() =>
      selfSignedFiles(
        {
          directory: certificateDirectory(config.dataDir, side),
          hosts: urls.map(hostPort),
          validityYears: config.selfSignedCertValidityYears,
        },
        dependencies,
      ),
    );
    // etcd ignores all other files here. Peers then have no certificate that a CA could vouch for, but clients may.
    const checksClients = side === 'client' && given.clientCertAuth && given.trustedCaFile !== '';
    options = { ...options, ...(checksClients ? {} : NOTHING), ...files, isSelfSigned: true };
  }
  if (!hasNoCertificate(options)) {
    logger.info(`starting with ${side} TLS`, {
      'tls-info': describe(options),
      'cipher-suites': options.cipherSuites,
    });
  }
  checkUrls(side, urls, options, logger);
  return options;
}

function settingsOf(side: TlsSide, config: Config) {
  const { clientTls, peerTls, listenClientUrls, listenClientHttpUrls, listenPeerUrls } = config;
  return side === 'client'
    ? { given: clientTls, urls: [...listenClientUrls, ...listenClientHttpUrls] }
    : { given: peerTls, urls: listenPeerUrls };
}

/**
 * Describes a check of certificates that the flags ask for, and that no URL of this side makes. Plain
 * URLs that only this machine reaches do not count: a single member often has the flags of a cluster.
 */
export function unmadeCheck(side: TlsSide, config: Config, tls: TlsOptions): string | undefined {
  const { given, urls } = settingsOf(side, config);
  const prefix = side === 'peer' ? 'peer-' : '';
  const [flag] =
    Object.entries({
      [`${prefix}client-cert-auth`]: given.clientCertAuth,
      [`${side}-cert-allowed-cn`]: given.allowedCommonNames.length > 0,
      [`${side}-cert-allowed-hostname`]: given.allowedHostnames.length > 0,
      [`${side}-crl-file`]: given.revocationListFile !== '',
      // With a certificate of its own, the CA alone demands those of the others.
      [`${prefix}trusted-ca-file`]: tls.isSelfSigned && given.trustedCaFile !== '',
    }).find(([, isGiven]) => isGiven) ?? [];
  const isSecure = urls.some((url) => url.secure);
  const isMoot = isSecure
    ? requiresClientCertificates(tls)
    : urls.every(({ text }) => isLocalUrl(text));
  if (flag === undefined || isMoot) return undefined;
  let remedy = `set --${prefix}client-cert-auth and --${prefix}trusted-ca-file`;
  if (!isSecure) remedy = `use https in --listen-${side}-urls`;
  else if (side === 'peer' && tls.isSelfSigned)
    remedy = 'use certificates of a CA instead of --peer-auto-tls';
  return `--${flag} has no effect, so ${side}s need no certificate: ${remedy}, or remove that flag`;
}

/**
 * Performs the TLS handshakes for the `https` URLs of one side; undefined if there are none. The metrics URLs
 * use the client certificates, but check connections like those of members.
 */
export function acceptTls(
  side: TlsSide | 'metrics',
  urls: readonly ListenUrl[],
  tls: TlsOptions,
  config: Config,
  dependencies: TlsDependencies,
): BindDependencies['acceptTls'] {
  if (!urls.some((url) => url.secure)) return undefined;
  const options =
    side !== 'peer'
      ? {
          tls,
          endpoint: 'client' as const,
          protocols: ['h2', 'http/1.1'],
          checksAddress: side === 'metrics' && !config.clientTls.skipClientSanVerification,
        }
      : {
          tls,
          endpoint: 'peer' as const,
          protocols: ['http/1.1'],
          checksAddress: !config.peerTls.skipClientSanVerification,
        };
  return (take) => translateErrors(() => new TlsAcceptor(options, { ...dependencies, take }));
}

/**
 * Creates TLS connections to `https` URLs of other members.
 * @throws StartError
 */
export function connectTls(
  tls: TlsOptions,
  dependencies: TlsDependencies,
): PeerTls & Pick<TlsConnector, 'refresh'> {
  const connect = (): TlsConnector => new TlsConnector(tls, dependencies);
  // Check the files now, at the start. If no files are configured, wait for the first TLS connection, because
  // OpenSSL needs 20 ms to read the system's CAs.
  const hasFiles = [tls.certFile, tls.clientCertFile, tls.trustedCaFile].some(
    (path) => path !== '',
  );
  let connector = hasFiles ? translateErrors(connect) : undefined;
  const refresh = async (): Promise<void> => await connector?.refresh();
  const optionsFor: PeerTls = (url) => {
    connector ??= connect();
    const { host, port, socketPath } = url;
    const address = socketPath === undefined ? { host, port } : { path: socketPath };
    return { dial: connector.dialer(nameOf(url), address), refresh };
  };
  return Object.assign(optionsFor, { refresh });
}

/**
 * `https` URLs for metrics need the certificate of the client side.
 * @throws StartError
 */
export function checkMetricsUrls(urls: readonly ListenUrl[], clientTls: TlsOptions): void {
  const secure = urls.find((url) => url.secure);
  if (secure === undefined || !hasNoCertificate(clientTls)) return;
  const flags = '(--cert-file, --key-file)';
  throw startFailed(
    `client TLS key/cert ${flags} must be provided for metrics secure url ${secure.text}`,
  );
}

/**
 * Follows the certificates of one side, unless none of its addresses uses them.
 * @throws StartError
 */
export function certificatesOf(
  side: TlsSide,
  tls: TlsOptions,
  listeners: readonly Listeners[],
  clock: Clock,
): CertificateEnds[] {
  const isUsed = listeners.some(({ served }) => served.some(({ isSecure }) => isSecure));
  return isUsed ? [translateErrors(() => new CertificateEnds(side, tls, clock))] : [];
}

/** The name that the certificate of the member behind a URL must have. */
function nameOf(url: PeerUrl): string | undefined {
  if (url.socketPath === undefined) return url.host;
  // A relative socket path is also the host of its URL; an absolute path is not a name.
  return url.socketPath.startsWith('/') ? undefined : url.socketPath.replace(/:\d+$/, '');
}

const NOTHING = {
  certFile: '',
  keyFile: '',
  clientCertFile: '',
  clientKeyFile: '',
  trustedCaFile: '',
  clientCertAuth: false,
  revocationListFile: '',
  allowedCommonNames: [],
  allowedHostnames: [],
} as const;

function plainOptions(given: TlsConfig, config: Config): TlsOptions {
  return {
    certFile: given.certFile,
    keyFile: given.keyFile,
    clientCertFile: given.clientCertFile,
    clientKeyFile: given.clientKeyFile,
    trustedCaFile: given.trustedCaFile,
    clientCertAuth: given.clientCertAuth,
    revocationListFile: given.revocationListFile,
    allowedCommonNames: given.allowedCommonNames,
    allowedHostnames: given.allowedHostnames,
    cipherSuites: config.cipherSuites,
    minVersion: config.tlsMinVersion,
    maxVersion: config.tlsMaxVersion,
    isSelfSigned: false,
  };
}

/** Warns about certificates without an `https` URL, and `https` URLs without certificates. */
function checkUrls(
  side: TlsSide,
  urls: readonly ListenUrl[],
  options: TlsOptions,
  logger: Logger,
): void {
  const isPeer = side === 'peer';
  const scheme = isPeer ? 'HTTP' : 'http or unix';
  const flag = isPeer ? '--peer-client-cert-auth' : '--client-cert-auth';
  for (const url of urls) {
    if (url.secure) {
      if (hasNoCertificate(options)) throw startFailed(missingCertificate(side, url));
      continue;
    }
    if (isPeer && url.kind === 'unix') continue;
    const fields = { [`${side}-url`]: url.text };
    if (!hasNoCertificate(options)) {
      const message = `scheme is ${scheme} while key and cert files are present`;
      logger.warn(`${message}; ignoring key and cert files`, fields);
    }
    if (options.clientCertAuth) {
      const message = `scheme is ${scheme} while ${flag} is enabled`;
      logger.warn(`${message}; ignoring client cert auth for this URL`, fields);
    }
  }
}

function missingCertificate(side: TlsSide, url: ListenUrl): string {
  if (side === 'peer') {
    return `cannot listen on TLS for ${hostPort(url)}: KeyFile and CertFile are not presented`;
  }
  const flags = '(--cert-file, --key-file)';
  return `TLS key/cert ${flags} must be provided for client url ${url.text} with HTTPS scheme`;
}

function hostPort(url: ListenUrl): string {
  if (url.kind === 'unix') return url.path;
  const host = url.address.includes(':') ? `[${url.address}]` : url.address;
  return `${host}:${url.port}`;
}

/** In the format of etcd's log. */
function describe(options: TlsOptions): string {
  return [
    `cert = ${options.certFile}`,
    `key = ${options.keyFile}`,
    `client-cert=${options.clientCertFile}`,
    `client-key=${options.clientKeyFile}`,
    `trusted-ca = ${options.trustedCaFile}`,
    `client-cert-auth = ${options.clientCertAuth}`,
    `crl-file = ${options.revocationListFile}`,
  ].join(', ');
}

function translateErrors<Result>(act: () => Result): Result {
  try {
    return act();
  } catch (error) {
    if (error instanceof TlsError) throw withCause(startFailed(error.message), error);
    throw error;
  }
}
