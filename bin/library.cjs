/**
 * Loads the library from the server's bundle. Its modules, one by one, take a second of CPU in each process and
 * thread, and 15 under Yarn's Plug'n'Play. Also, `require` cannot load them under Jest.
 *
 * Jest runs each test file, and all that it imports, in a context of its own. The server cannot run there: Node's
 * errors, promises and buffers are not instances of that context's classes, and its `process` never emits `exit`.
 * So the server runs in Node's main context, and all test files of a process share its code.
 */
const { runInThisContext } = require('node:vm');

const main = runInThisContext('globalThis');

function createLoader() {
  const builtins = require('./builtins.cjs');
  const load = Object.assign((name) => builtins.requireUnmocked(name), {
    resolve: require.resolve,
    beforeServer: () => builtins.importAll(builtins.OF_SERVER),
  });
  let library;
  return {
    builtins,
    /** The exports of a module that scripts/bundle-library.mjs lists. They are a copy, on which a test may spy. */
    fromBundle(name) {
      const { compile, evaluate } = require('./bundled.cjs');
      // Cached code fits only the Node.js that made it, and Bun, Deno and Electron report a version that they are not.
      library ??= evaluate(compile('kvorum', { useCache: false }), load).library;
      return { ...library[name]() };
    },
  };
}

function leaveSandbox() {
  // Jest replaces `createRequire`, but not `_load`. The `vm` pools of vitest replace the whole module.
  const nodeModule = main.process.getBuiltinModule('node:module');
  const loader = nodeModule._load(__filename);
  loader.builtins.copyAll();
  return loader;
}

module.exports = main.Object === Object ? createLoader() : leaveSandbox();
