// The files that `exports` in package.json names, for scripts/bundle-programs.mjs. Each passes on a module of
// dist/src, or under Jest its copy in the bundle: bin/library.cjs says why.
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
  ${MODULES.map(([name, path]) => `${name}: () => require('./dist/src/${path}')`).join()}
};`;

const LOADER = "'../../../bin/library.cjs'";

const commonEntry = (name, path) =>
  `module.exports = require(${LOADER}).requireModule('${name}', '${path}');\n`;

const moduleEntry = (name, path, exported) => `import { createRequire } from 'node:module';
import * as own from '../../src/${path}';

const { isSandboxed, fromBundle } = createRequire(import.meta.url)(${LOADER});
export const { ${exported.join(', ')} } = isSandboxed ? fromBundle('${name}') : own;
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
    writeFileSync(join(directory, `${name}.js`), moduleEntry(name, path, exported));
    writeFileSync(join(directory, `${name}.cjs`), commonEntry(name, path));
  }
}
