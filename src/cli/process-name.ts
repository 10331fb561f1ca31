import { writeFileSync } from 'node:fs';
import { basename } from 'node:path';

/**
 * Shows this process as `etcd --flags` instead of `node /path/etcd --flags`, for `pgrep`, `pidof` and
 * `ps -C`. Only the command line appears, as with etcd; settings from elsewhere may be secret.
 */
export function nameProcess(): void {
  const [, script = 'etcd', ...flags] = process.argv;
  const name = basename(script);
  // The title overwrites the original command line. Without the path, it always fits there.
  process.title = [name, ...flags].join(' ');
  try {
    // Linux has a short name, too, which would be the first 15 bytes of the title.
    writeFileSync('/proc/self/comm', name, { flag: 'r+' });
  } catch {
    // Other systems have no such file.
  }
}
