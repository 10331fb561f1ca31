import type { Clock } from '../../base/clock.js';
import { certificateDirectory } from '../../base/layout.js';
import type { Logger } from '../../base/logger.js';
import {
  commonName,
  readKeyPair,
  selfSignedFiles,
  TlsConnector,
  TlsError,
  type TlsOptions,
} from '../../transport/index.js';

/** Paths of files; empty: none. */
export interface CertificateSettings {
  readonly certFile: string;
  readonly keyFile: string;
  readonly trustedCaFile: string;
}

/** TLS settings for clients. */
export interface ServingTls extends CertificateSettings {
  readonly revocationListFile: string;
  /** If there is no certificate, create a self-signed one in `dataDir`. */
  readonly autoTls: boolean;
  readonly dataDir: string;
  /** The `host:port` that clients use for the proxy. */
  readonly host: string;
  readonly validityYears: number;
  readonly cipherSuites: readonly string[];
  readonly minVersion: TlsOptions['minVersion'];
  readonly maxVersion: TlsOptions['maxVersion'];
}

/** TLS settings for connections to members. */
export interface MemberTls extends CertificateSettings {
  /** Accept any certificate of a member; only for tests. */
  readonly skipVerify: boolean;
}

export interface TlsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

const PLAIN: TlsOptions = {
  certFile: '',
  keyFile: '',
  clientCertFile: '',
  clientKeyFile: '',
  trustedCaFile: '',
  clientCertAuth: false,
  revocationListFile: '',
  allowedCommonNames: [],
  allowedHostnames: [],
  cipherSuites: [],
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.3',
  isSelfSigned: false,
};

const isGiven = ({ certFile, keyFile, trustedCaFile }: CertificateSettings): boolean =>
  certFile !== '' || keyFile !== '' || trustedCaFile !== '';

/**
 * The TLS options for clients; undefined: no TLS.
 * @throws TlsError
 */
export function servingTls(
  settings: ServingTls,
  dependencies: TlsDependencies,
): TlsOptions | undefined {
  const { cipherSuites, minVersion, maxVersion, revocationListFile } = settings;
  const common = { ...PLAIN, cipherSuites, minVersion, maxVersion, revocationListFile };
  if (isGiven(settings)) {
    const { certFile, keyFile, trustedCaFile } = settings;
    return { ...common, certFile, keyFile, trustedCaFile };
  }
  if (!settings.autoTls) return undefined;
  const directory = certificateDirectory(settings.dataDir, 'proxy');
  const { host, validityYears } = settings;
  const files = selfSignedFiles({ directory, hosts: [host], validityYears }, dependencies);
  return { ...common, ...files, isSelfSigned: true };
}

/** Connectors for members whose URLs do not specify TLS, and for those whose URLs require it. */
export interface MemberConnectors {
  readonly upstreamTls: TlsConnector | undefined;
  readonly defaultTls: TlsConnector;
}

/** @throws TlsError */
export function memberTls(settings: MemberTls, dependencies: TlsDependencies): MemberConnectors {
  const { certFile, keyFile, trustedCaFile, skipVerify } = settings;
  if (certFile !== '' && keyFile !== '') refuseCommonName(certFile, keyFile);
  if (skipVerify) {
    const message = 'the certificates of members are not verified; use this only for tests';
    dependencies.logger.warn(message, { flag: '--insecure-skip-tls-verify' });
  }
  const options = { ...PLAIN, certFile, keyFile, trustedCaFile, isSelfSigned: skipVerify };
  const connector = new TlsConnector(options, dependencies);
  const isWanted = isGiven(settings) || skipVerify;
  return { upstreamTls: isWanted ? connector : undefined, defaultTls: connector };
}

/**
 * With `--client-cert-auth`, members use the certificate's common name as the user name. All clients of the
 * proxy would act as that user.
 */
function refuseCommonName(certFile: string, keyFile: string): void {
  const name = commonName(readKeyPair(certFile, keyFile).leaf);
  if (name === '') return;
  throw new TlsError(`cert has non empty Common Name (${name}): ${certFile}`);
}
