import { isAbsolute } from 'node:path';
import { goQuote } from '../base/go/text.js';
import { parseTime, wantedTime } from '../base/parse-time.js';
import { invalidConfig } from './errors.js';
import type { FlagValues } from './flags.js';

/** Settings of a restore at the first start. */
export interface InitialRestoreConfig {
  /** Or a path. */
  readonly url: string;
  /** The id of the saved cluster; empty: this cluster, or else the only one there. */
  readonly cluster: string;
  /** The moment to restore; undefined: the newest. */
  readonly unixMs: number | undefined;
  /** Without a backup, the cluster begins empty. */
  readonly isOptional: boolean;
}

/**
 * Undefined without `--initial-restore-url`.
 * @throws StartError
 */
export function initialRestoreConfig(values: FlagValues): InitialRestoreConfig | undefined {
  const url = values['initial-restore-url'];
  const cluster = values['initial-restore-cluster'];
  const at = values['initial-restore-at'];
  const isOptional = values['initial-restore-optional'];
  if (url === '') {
    if (cluster === '' && at === '' && !isOptional) return undefined;
    throw invalidConfig('the other --initial-restore-* flags need --initial-restore-url');
  }
  // Restored data is put in place by renaming one directory.
  if (values['wal-dir'] !== '') {
    throw invalidConfig('--initial-restore-url cannot be combined with --wal-dir');
  }
  // `bucket/prefix` without its scheme would be a missing directory, and the cluster would begin empty.
  if (isOptional && !URL.canParse(url) && !isAbsolute(url)) {
    throw invalidConfig(
      `with --initial-restore-optional, --initial-restore-url is a URL or an absolute path, not ${goQuote(url)}`,
    );
  }
  if (!/^[0-9a-f]{0,16}$/.test(cluster)) {
    throw invalidConfig(
      `--initial-restore-cluster is an id from "etcdutl backup list", not ${goQuote(cluster)}`,
    );
  }
  const unixMs = parseTime(at);
  if (at !== '' && unixMs === undefined) {
    throw invalidConfig(`--initial-restore-at is ${wantedTime(at)}`);
  }
  return { url, cluster, unixMs, isOptional };
}
