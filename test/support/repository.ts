import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

function findRepositoryRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, 'package.json'))) {
    const parent = dirname(directory);
    if (parent === directory) throw new Error('no package.json above the test support files');
    directory = parent;
  }
  return directory;
}

/** The directory with package.json, wherever the compiled tests lie below it. */
export const repositoryRoot = findRepositoryRoot();

/** The path of a file below test/data, which the compiler does not copy. */
export function testDataPath(...parts: string[]): string {
  return join(repositoryRoot, 'test', 'data', ...parts);
}
