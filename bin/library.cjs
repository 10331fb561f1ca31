/**
 * Loads the library from the server's bundle, where its ES modules do not work.
 *
 * Jest runs each test file, and all that it imports, in a context of its own. The server cannot run there: Node's
 * errors, promises and buffers are not instances of that context's classes, and its `process` never emits `exit`.
 * So the server runs in Node's main context, and all test files of a process share its code.
 */
const { runInThisContext } = require('node:vm');

const main = runInThisContext('globalThis');

exports.isSandboxed = main.Object !== Object;

/** Jest replaces `node:module` by a subclass. That is the only way to the original before Node.js 20.16. */
const nodeModule = () =>
  main.process.getBuiltinModule?.('node:module') ?? Object.getPrototypeOf(require('node:module'));

let library;

/** The exports of a module that scripts/bundle-library.mjs lists. */
exports.fromBundle = (name) => {
  if (exports.isSandboxed) {
    const exported = nodeModule().createRequire(__filename)(__filename).fromBundle(name);
    // A copy, so that a test can spy on it and no other file notices.
    return { ...exported };
  }
  const { compile, evaluate } = require('./bundled.cjs');
  library ??= evaluate(compile('kvorum')).library;
  return library[name]();
};

/** What `require` returns for the module `name`, whose ES module is `dist/src/<path>`. */
exports.requireModule = (name, path) => {
  if (exports.isSandboxed) return exports.fromBundle(name);
  try {
    return require(`../dist/src/${path}`);
  } catch (error) {
    // Before Node.js 20.19, `require` cannot load ES modules.
    if (error.code !== 'ERR_REQUIRE_ESM') throw error;
    return exports.fromBundle(name);
  }
};
