import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Cleanup } from '../support/cleanup.js';
import { temporaryDirectory } from '../support/directories.js';
import { repositoryRoot } from '../support/repository.js';

/** The commits whose programs and data lie in test/data/promises. */
export const COMMITS = [
  'dd3c1a7',
  '143cb38',
  'ede32c5',
  '85cb015',
  '0a10b94b',
  'cf445dfd',
  'a1384cf1',
  '9c301e89',
  '9d2e589a',
];

/** The built package under test; another checkout shows that a test is true to its commit. */
export const packageRoot = process.env.KVORUM_TEST_PACKAGE ?? repositoryRoot;

/** The strictest settings of a user's project; the types of packages are checked too. */
export const COMPILER_OPTIONS = {
  strict: true,
  exactOptionalPropertyTypes: true,
  module: 'nodenext',
  target: 'es2022',
  types: ['node'],
};

/** The directory of a user's project that has `kvorum`, `etcd3` and the types of Node.js. */
export function projectWithPackage(cleanup: Cleanup): string {
  const directory = temporaryDirectory(cleanup);
  const packages = join(directory, 'node_modules');
  mkdirSync(join(packages, '@types'), { recursive: true });
  // On Windows, only junctions need no privilege. Other platforms ignore the type.
  symlinkSync(packageRoot, join(packages, 'kvorum'), 'junction');
  for (const name of ['@types/node', 'etcd3']) {
    symlinkSync(join(repositoryRoot, 'node_modules', name), join(packages, name), 'junction');
  }
  return directory;
}
