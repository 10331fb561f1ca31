// The runner knows dist/test/mvcc/watch.slow.test.js by the name mvcc/watch.slow.
import { join, relative, sep } from 'node:path';

export const TESTS = join('dist', 'test');

export const nameOf = (file) =>
  relative(TESTS, file)
    .replaceAll(sep, '/')
    .replace(/\.test\.js$/, '');

export const tierOf = (name) => /\.(slow|full)$/.exec(name)?.[1] ?? 'fast';

/** A pattern is a directory, a name without its tier, or the beginning of names followed by `*`. */
export function isAmong(patterns, name) {
  return patterns.some((pattern) =>
    pattern.endsWith('*')
      ? name.startsWith(pattern.slice(0, -1))
      : name.startsWith(`${pattern}/`) || name.replace(/\.(slow|full)$/, '') === pattern,
  );
}
