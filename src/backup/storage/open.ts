import { fileURLToPath } from 'node:url';
import { errorText } from '../../base/errors.js';
import { systemRandom } from '../../base/random.js';
import { nodeDisk } from '../../storage/disk.js';
import { BackupError } from '../errors.js';
import { DirectoryStorage } from './directory.js';
import { DirectoryRecords } from './directory-records.js';
import { EncryptedStorage } from './encrypted.js';
import type { ConditionalRecords } from './records.js';
import type { BackupStorage } from './storage.js';

/**
 * Opens the storage at a URL: `file:///path` or `s3://bucket/prefix`. With a key, only encrypted
 * files are visible.
 * @throws BackupError for any other kind of URL
 */
export async function openStorage(
  url: string,
  variables: NodeJS.ProcessEnv = process.env,
  key?: Buffer,
): Promise<BackupStorage> {
  const storage = await openPlain(url, variables);
  return key === undefined ? storage : new EncryptedStorage(storage, key);
}

/** Records, with a way to end the calls that wait for a network. */
export interface OpenRecords {
  readonly records: ConditionalRecords;
  close?(): void;
}

/**
 * Opens the records at a URL, without touching it. A backup may have the same URL: it ignores
 * their names.
 * @throws BackupError for a URL other than `file:///path` or `s3://bucket/prefix`
 */
export async function openRecords(
  url: string,
  variables: NodeJS.ProcessEnv = process.env,
): Promise<OpenRecords> {
  if (protocolOf(url) === 's3:') return openS3(url, variables);
  const root = directoryOf(url, 'a witness');
  return { records: new DirectoryRecords(root, { disk: nodeDisk, random: systemRandom }) };
}

async function openPlain(url: string, variables: NodeJS.ProcessEnv): Promise<BackupStorage> {
  if (protocolOf(url) === 's3:') return openS3(url, variables);
  return new DirectoryStorage(url, directoryOf(url, 'a backup'), nodeDisk);
}

const protocolOf = (url: string): string => (URL.canParse(url) ? new URL(url).protocol : '');

/** The AWS SDK is loaded only here. */
async function openS3(
  url: string,
  variables: NodeJS.ProcessEnv,
): Promise<BackupStorage & OpenRecords> {
  const { S3Storage } = await import('./s3/s3-storage.js');
  return S3Storage.open(url, variables);
}

/** The path of a `file:` URL. @throws BackupError for any other text */
export function directoryOf(url: string, purpose: string): string {
  if (protocolOf(url) !== 'file:') {
    const kinds = 'file:///path or s3://bucket/prefix';
    throw new BackupError(`${JSON.stringify(url)} is not a place for ${purpose}: name ${kinds}`);
  }
  try {
    return fileURLToPath(url);
  } catch (error) {
    const { host, pathname } = new URL(url);
    const advice = host === '' ? '' : `; a directory has three slashes: file:///${host}${pathname}`;
    throw new BackupError(`${JSON.stringify(url)}: ${errorText(error)}${advice}`);
  }
}
