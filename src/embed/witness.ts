import { BackupError, type OpenRecords, openRecords } from '../backup/index.js';
import { withCause } from '../base/errors.js';
import { type Config, startFailed } from '../config/index.js';
import type { WitnessPlace } from '../server/index.js';

export type OpenWitness = WitnessPlace & Pick<OpenRecords, 'close'>;

/**
 * Opens the place of `--witness-url` without calling it; undefined without the flag.
 * @throws StartError for an unsupported URL or invalid settings of S3
 */
export async function openWitness({
  witnessUrl: url = '',
}: Pick<Config, 'witnessUrl'>): Promise<OpenWitness | undefined> {
  if (url === '') return undefined;
  try {
    const place = await openRecords(url, process.env);
    return { url, records: place.records, close: () => place.close?.() };
  } catch (error) {
    if (error instanceof BackupError)
      throw withCause(startFailed(`--witness-url: ${error.message}`), error);
    throw error;
  }
}
