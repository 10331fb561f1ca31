import { rootCertificates } from 'node:tls';
import { getProfileName, parseKnownFiles } from '@smithy/core/config';
import { errorText } from '../../../base/errors.js';
import { nodeDisk, readFileOrPipe } from '../../../storage/disk.js';
import { BackupError } from '../../errors.js';

const MAX_CA_BUNDLE_BYTES = 16 << 20;

/** Variables that name a source of credentials other than fixed keys. */
const CREDENTIAL_SOURCES = [
  'AWS_WEB_IDENTITY_TOKEN_FILE',
  'AWS_CONTAINER_CREDENTIALS_FULL_URI',
  'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI',
];

export const CREDENTIALS_ADVICE =
  'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or give the process a role';

interface Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** How to reach a bucket. */
export interface S3Settings {
  readonly url: string;
  readonly bucket: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  /** Undefined for Amazon's. */
  readonly endpoint: string | undefined;
  readonly isPathStyle: boolean;
  /** Undefined if the SDK has to find credentials. */
  readonly keys: Keys | undefined;
  /** The trusted CAs; undefined for those of Node.js. */
  readonly cas: string[] | undefined;
}

/**
 * Reads the settings from the URL, the variables and the AWS profile, without using the network.
 * @throws BackupError if one is invalid, or no source of credentials is left
 */
export async function readS3Settings(
  url: string,
  variables: NodeJS.ProcessEnv,
): Promise<S3Settings> {
  const location = parseLocation(url);
  const profile = (await parseKnownFiles({}))[getProfileName({})];
  const keys = keysOf(variables);
  const hasSource =
    keys !== undefined ||
    profile !== undefined ||
    CREDENTIAL_SOURCES.some((name) => variables[name]) ||
    variables.AWS_EC2_METADATA_DISABLED !== 'true';
  if (!hasSource) throw new BackupError(`${url} needs credentials: ${CREDENTIALS_ADVICE}`);
  const endpoint =
    variables.AWS_ENDPOINT_URL_S3 || variables.AWS_ENDPOINT_URL || profile?.endpoint_url;
  if (endpoint && !(/^https?:\/\//i.test(endpoint) && URL.canParse(endpoint))) {
    throw new BackupError('AWS_ENDPOINT_URL must be a URL like https://s3.example.com');
  }
  const style = variables.AWS_S3_ADDRESSING_STYLE || profile?.['s3.addressing_style'] || 'auto';
  if (!['auto', 'path', 'virtual'].includes(style)) {
    const given = JSON.stringify(style);
    throw new BackupError(`AWS_S3_ADDRESSING_STYLE is path, virtual or auto, not ${given}`);
  }
  return {
    url,
    ...location,
    keys,
    endpoint: endpoint || undefined,
    region: variables.AWS_REGION || variables.AWS_DEFAULT_REGION || profile?.region || 'us-east-1',
    // Few private services have a DNS name for each bucket.
    isPathStyle: style === 'auto' ? Boolean(endpoint) : style === 'path',
    cas: await readCaPool(variables.AWS_CA_BUNDLE || profile?.ca_bundle, variables),
  };
}

function parseLocation(url: string): Pick<S3Settings, 'bucket' | 'prefix'> {
  const { hostname: bucket, pathname, username, password, search } = new URL(url);
  if (username !== '' || password !== '' || search !== '') {
    // The URL appears in the log and in the list of processes.
    throw new BackupError(
      'an s3:// URL is s3://bucket/prefix: credentials belong in AWS_ACCESS_KEY_ID and ' +
        'AWS_SECRET_ACCESS_KEY',
    );
  }
  if (bucket === '') throw new BackupError(`${url} names no bucket: use s3://bucket/prefix`);
  const prefix = decodeEscapes(pathname).replaceAll(/^\/+|\/+$/g, '');
  return { bucket, prefix: prefix === '' ? '' : `${prefix}/` };
}

/** A `%` that starts no valid escape stands for itself. */
function decodeEscapes(path: string): string {
  return path.replaceAll(/(?:%[0-9a-f]{2})+/gi, (escapes) => {
    try {
      return decodeURIComponent(escapes);
    } catch {
      return escapes;
    }
  });
}

/**
 * Keys in variables come before a profile, as for the AWS CLI. The SDK would prefer the profile.
 */
function keysOf(variables: NodeJS.ProcessEnv): Keys | undefined {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = variables;
  const sessionToken = variables.AWS_SESSION_TOKEN;
  if (!accessKeyId || !secretAccessKey) return undefined;
  return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) };
}

/** The bundle adds to what Node.js trusts: a private bucket may get its credentials from Amazon. */
async function readCaPool(
  bundlePath: string | undefined,
  { NODE_EXTRA_CA_CERTS: extraPath }: NodeJS.ProcessEnv,
): Promise<string[] | undefined> {
  if (!bundlePath) return undefined;
  const read = async (path: string): Promise<string> =>
    Buffer.from(await readFileOrPipe(nodeDisk, path, MAX_CA_BUNDLE_BYTES)).toString();
  const bundle = await read(bundlePath).catch((error: unknown) => {
    throw new BackupError(`AWS_CA_BUNDLE cannot be read: ${errorText(error)}`, { cause: error });
  });
  if (!bundle.includes('-----BEGIN CERTIFICATE-----')) {
    throw new BackupError(`AWS_CA_BUNDLE: ${bundlePath} holds no certificate in PEM format`);
  }
  // Node.js has warned if it cannot read this one.
  const extra = extraPath ? await read(extraPath).catch(() => '') : '';
  return [...rootCertificates, bundle + extra];
}
