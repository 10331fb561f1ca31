// The files that `exports` in package.json names, for scripts/bundle-programs.mjs. Each passes on a module of
// the server's bundle: bin/library.cjs says why.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';

const MODULES = Object.entries({
  index: 'library/index.js',
  embed: 'embed/index.js',
  discovery: 'discovery/index.js',
  config: 'library/paths/config.js',
  clock: 'library/paths/clock.js',
  logger: 'base/logger.js',
  random: 'base/random.js',
});

/** An export of the bundle. With `require`, a module runs only when it is asked for, and at once. */
export const DECLARE_LIBRARY = `export const library = {
  member: () => require('./dist/src/library/member/run.js'),
  ${MODULES.map(([name, path]) => `${name}: () => require('./dist/src/${path}')`).join()}
};`;

const FROM_BUNDLE = "require('../../../bin/library.cjs').fromBundle";

const commonEntry = (name) => `module.exports = ${FROM_BUNDLE}('${name}');\n`;

const moduleEntry = (name, exported) => `import { createRequire } from 'node:module';
import * as builtins from '../../../bin/builtins.mjs';
const require = createRequire(import.meta.url);
export const { ${exported.join(', ')} } = ${FROM_BUNDLE}('${name}', builtins);
`;

async function namesExportedBy(file) {
  const { metafile } = await build({
    entryPoints: [file],
    // Only then does it follow `export *`.
    bundle: true,
    packages: 'external',
    format: 'esm',
    metafile: true,
    write: false,
  });
  return Object.values(metafile.outputs)[0].exports;
}

export async function writeEntries(root) {
  const directory = join(root, 'dist', 'programs', 'library');
  mkdirSync(directory, { recursive: true });
  for (const [name, path] of MODULES) {
    const exported = await namesExportedBy(join(root, 'dist', 'src', path));
    writeFileSync(join(directory, `${name}.js`), moduleEntry(name, exported));
    writeFileSync(join(directory, `${name}.cjs`), commonEntry(name));
  }
}
