// Copies `@node-rs/crc32` and its binary for this platform to dist/programs/crc32, where
// src/base/crc32c.ts loads it. A part of `npm run build`.
//
// It cannot be a bundled dependency: each platform's binary is a package of its own, and `npm ci`
// fails in every project that has installed a bundle which lacks one of them.
import { copyFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '..');
const scope = join(root, 'node_modules', '@node-rs');
const directory = join(root, 'dist', 'programs', 'crc32');

rmSync(directory, { recursive: true, force: true });
mkdirSync(directory, { recursive: true });
copyFileSync(join(scope, 'crc32', 'index.js'), join(directory, 'index.cjs'));
copyFileSync(join(scope, 'crc32', 'LICENSE'), join(directory, 'LICENSE'));
// The library looks for its binary beside itself first, and then among the installed packages.
for (const path of readdirSync(scope, { recursive: true })) {
  if (/^crc32-.*\.node$/.test(path))
    copyFileSync(join(scope, path), join(directory, basename(path)));
}
