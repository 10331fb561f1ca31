/** What tests need to run on Windows and macOS too. */
import { sep } from 'node:path';

const LINUX = 'needs Linux: ';
const POSIX = 'needs POSIX: ';

export const isWindows = process.platform === 'win32';

/** Whether this notice of a skip names something that the platform lacks. The runner allows such a skip. */
export function isExcused(notice: string, platform = process.platform): boolean {
  if (notice.startsWith(LINUX)) return platform !== 'linux';
  return notice.startsWith(POSIX) && platform === 'win32';
}

const skipping = (notice: string) => ({ skip: isExcused(notice) && notice });

/** The options of a test that is skipped on Windows and macOS, which lack `what`. */
export const needsLinux = (what: string) => skipping(LINUX + what);

/** The options of a test that is skipped on Windows, which lacks `what`. */
export const needsPosix = (what: string) => skipping(POSIX + what);

export const NEEDS_SYMLINKS = needsPosix('symbolic links without a privilege');

/** A path, or a text with paths, with the separators that it has on Linux. */
export const withSlashes = (text: string): string => text.replaceAll(sep, '/');
