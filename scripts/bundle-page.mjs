// Bundles the web UI (ui/) into dist/page, for src/ui to serve. A part of `npm run build`.
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';

const root = resolve(import.meta.dirname, '..');
const source = join(root, 'ui');
const directory = join(root, 'dist', 'page');

rmSync(directory, { recursive: true, force: true });
mkdirSync(directory, { recursive: true });
await build({
  entryPoints: [join(source, 'page.tsx')],
  outdir: directory,
  bundle: true,
  format: 'esm',
  target: 'es2022',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  minify: true,
  // The licences of what is bundled stay with it.
  legalComments: 'eof',
  logLevel: 'warning',
});
for (const name of ['index.html', 'icon.svg'])
  copyFileSync(join(source, name), join(directory, name));
