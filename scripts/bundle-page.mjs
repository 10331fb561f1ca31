// Bundles the web UI (ui/) into dist/page, for src/ui to serve. A part of `npm run build`.
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { build } from 'esbuild';

const root = resolve(import.meta.dirname, '..');
const source = join(root, 'ui');
const directory = join(root, 'dist', 'page');

rmSync(directory, { recursive: true, force: true });
mkdirSync(directory, { recursive: true });
const { metafile } = await build({
  absWorkingDir: root,
  entryPoints: [join(source, 'page.tsx')],
  outdir: directory,
  bundle: true,
  format: 'esm',
  target: 'es2022',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  minify: true,
  metafile: true,
  logLevel: 'warning',
});

// The licences of what is bundled stay with it.
const packages = Object.keys(metafile.inputs).flatMap(
  (path) => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
);
for (const path of new Set(packages)) {
  const licence = readFileSync(resolve(root, path, 'LICENSE'), 'utf8').replaceAll('*/', '* /');
  appendFileSync(join(directory, 'page.js'), `/*! ${basename(path)}\n${licence}*/\n`);
}
for (const name of ['index.html', 'icon.svg'])
  copyFileSync(join(source, name), join(directory, name));
