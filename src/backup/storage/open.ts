import { fileURLToPath } from 'node:url';
import { errorText } from '../../base/errors.js';
import { nodeDisk } from '../../storage/disk.js';
import { BackupError } from '../errors.js';
import { EncryptedStorage } from './encrypted.js';
import { FolderStorage } from './folder.js';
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

async function openPlain(url: string, variables: NodeJS.ProcessEnv): Promise<BackupStorage> {
  const kind = URL.canParse(url) ? new URL(url).protocol : '';
  if (kind === 's3:') {
    // The AWS SDK is loaded only here.
    const { S3Storage } = await import('./s3/s3-storage.js');
    return S3Storage.open(url, variables);
  }
  if (kind !== 'file:') {
    const kinds = 'file:///path or s3://bucket/prefix';
    throw new BackupError(`${JSON.stringify(url)} is no place for a backup: name ${kinds}`);
  }
  try {
    return new FolderStorage(url, fileURLToPath(url), nodeDisk);
  } catch (error) {
    throw new BackupError(`${JSON.stringify(url)}: ${errorText(error)}`);
  }
}
