// The code of a member's threads, for scripts/bundle-programs.mjs to put into the bundle. src/base/threads.ts runs it.
import { basename, join } from 'node:path';
import { build } from 'esbuild';

const THREADS = ['auth/password-thread.js'];

/** A declaration of `bundledThreads`. It is a function, so that V8 makes no strings before a thread starts. */
export async function declareThreads(root, { banner, plugins }) {
  const code = {};
  for (const path of THREADS) {
    const { outputFiles } = await build({
      entryPoints: [join(root, 'dist', 'src', path)],
      write: false,
      bundle: true,
      platform: 'node',
      format: 'cjs',
      target: 'node26',
      charset: 'ascii',
      // Names stay, for the stacks of errors.
      minifyWhitespace: true,
      logLevel: 'warning',
      plugins,
    });
    code[basename(path)] = `(function (__dirname) {${banner}\n${outputFiles[0].text}})`;
  }
  return `function bundledThreads() { return ${JSON.stringify(code)}; }`;
}
