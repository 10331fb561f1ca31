// The files that `exports` in package.json names, for scripts/bundle-programs.mjs. Each passes on a module of
// the server's bundle: bin/library.cjs says why.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import builtins from '../bin/builtins.cjs';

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

/** Node's modules that each ES entry point imports for the bundle: bin/builtins.cjs says why. */
const IMPORTS = {
  index: builtins.OF_INDEX,
  embed: builtins.OF_SERVER,
  discovery: [...builtins.OF_CONFIG, 'node:crypto', 'node:dns/promises'],
  config: builtins.OF_CONFIG,
  random: ['node:crypto'],
};

/** `index` loads the server at its first start. This plugin lets bin/library.cjs import the server's modules then. */
export const serverImport = {
  name: 'server-import',
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]src[\\/]library[\\/](?:index|server)\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(
        "import('../embed/index.js')",
        '(await beforeServer?.(), $&)',
      ),
    }));
  },
};

/** Only the `require` that bin/library.cjs gives the bundle has this function. */
export const BEFORE_SERVER = 'const { beforeServer } = require;';

const LOADER = "require('../../../bin/library.cjs')";

const commonEntry = (name) => `module.exports = ${LOADER}.fromBundle('${name}');\n`;

const importBuiltin = (name, index) => `import * as builtin${index} from '${name}';
builtins.useImport('${name}', builtin${index});`;

const moduleEntry = (name, exported) => `import { createRequire } from 'node:module';
const require = createRequire(import.meta.url);
const { builtins, fromBundle } = ${LOADER};
${(IMPORTS[name] ?? []).map(importBuiltin).join('\n')}
export const { ${exported.join(', ')} } = fromBundle('${name}');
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
    // `require('kvorum')` gets src/library/common.cts.
    if (name !== 'index') writeFileSync(join(directory, `${name}.cjs`), commonEntry(name));
  }
}
