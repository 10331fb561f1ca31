/**
 * Loads the library from the server's bundle. Its modules, one by one, take a second of CPU in each process and
 * thread, and 15 under Yarn's Plug'n'Play. Also, `require` cannot load them under Jest or before Node.js 20.19.
 *
 * Jest runs each test file, and all that it imports, in a context of its own. The server cannot run there: Node's
 * errors, promises and buffers are not instances of that context's classes, and its `process` never emits `exit`.
 * So the server runs in Node's main context, and all test files of a process share its code.
 */
const { runInThisContext } = require('node:vm');

const main = runInThisContext('globalThis');

/** Jest replaces `createRequire`, but not `_load`. The `vm` pools of vitest replace the whole module. */
const nodeModule = () => main.process.getBuiltinModule?.('node:module') ?? require('node:module');

let library;

/** The exports of a module that scripts/bundle-library.mjs lists. They are a copy, on which a test may spy. */
exports.fromBundle = (name) => {
  const isSandboxed = main.Object !== Object;
  if (isSandboxed) return nodeModule()._load(__filename).fromBundle(name);
  const { compile, evaluate } = require('./bundled.cjs');
  library ??= evaluate(compile('kvorum')).library;
  return { ...library[name]() };
};
