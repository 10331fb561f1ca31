// Removes the output of deleted source files from dist/. Otherwise the test runner would still run it.
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

function removeStale(directory, source) {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) removeStale(path, join(source, entry.name));
    else {
      const name = entry.name.replace(/(\.d\.ts|\.js|\.js\.map)$/, '.ts');
      if (name !== entry.name && !existsSync(join(source, name))) rmSync(path);
    }
  }
}

for (const part of ['src', 'test', 'bench']) {
  if (existsSync(join('dist', part))) removeStale(join('dist', part), part);
}
