/**
 * Loads the library from the server's bundle. Its modules, one by one, take a second of CPU in each process and
 * thread, and 15 under Yarn's Plug'n'Play. Also, `require` cannot load them under Jest or before Node.js 20.19.
 *
 * Jest runs each test file, and all that it imports, in a context of its own. The server cannot run there: Node's
 * errors, promises and buffers are not instances of that context's classes, and its `process` never emits `exit`.
 * So the server runs in Node's main context, and all test files of a process share its code.
 */
const { isBuiltin } = require('node:module');
const { runInThisContext } = require('node:vm');

const main = runInThisContext('globalThis');

/** Jest replaces `createRequire`, but not `_load`. The `vm` pools of vitest replace the whole module. */
const nodeModule = () => main.process.getBuiltinModule?.('node:module') ?? require('node:module');

const copies = new Map();

/**
 * Gives the bundle copies of Node's modules, as `import` would. Tests replace their functions with mocks, which
 * must not reach the server.
 */
function requireUnmocked(name) {
  const original = require(name);
  // Classes such as that of `events`, and `process`, cannot be copied.
  if (!isBuiltin(name) || original.constructor !== Object) return original;
  if (!copies.has(original)) copies.set(original, copyOf(original));
  return copies.get(original);
}
requireUnmocked.resolve = require.resolve;

/** Of node:test, Jest, vitest or Sinon. */
const isMock = (value) => typeof value === 'function' && Boolean(value.mock ?? value.isSinonProxy);

/** Calls no getter, since some print a warning. A mock is not copied, or it would outlast its test. */
function copyOf(original) {
  const properties = Object.getOwnPropertyDescriptors(original);
  for (const [name, property] of Object.entries(properties)) {
    if (property.get) property.get = property.get.bind(original);
    if (isMock(property.value)) properties[name] = { enumerable: true, get: () => original[name] };
  }
  return Object.defineProperties({}, properties);
}

function createLoader() {
  const { compile, evaluate } = require('./bundled.cjs');
  // Now, since the first start may be in a test that has mocked these.
  for (const name of ['crypto', 'fs', 'fs/promises', 'net', 'os', 'path', 'util', 'worker_threads'])
    requireUnmocked(`node:${name}`);
  let library;
  return (name) => {
    library ??= evaluate(compile('kvorum'), requireUnmocked).library;
    return { ...library[name]() };
  };
}

const isSandboxed = main.Object !== Object;

/** The exports of a module that scripts/bundle-library.mjs lists. They are a copy, on which a test may spy. */
exports.fromBundle = isSandboxed ? nodeModule()._load(__filename).fromBundle : createLoader();
