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

function unmocked(original) {
  if (!copies.has(original)) copies.set(original, copyOf(original));
  return copies.get(original);
}

/**
 * Gives the bundle copies of Node's modules, as `import` would. Tests replace their functions with mocks, which
 * must not reach the server.
 */
function requireUnmocked(name) {
  const original = require(name);
  // Classes such as that of `events`, and `process`, cannot be copied.
  return isBuiltin(name) && original.constructor === Object ? unmocked(original) : original;
}
requireUnmocked.resolve = require.resolve;

/** Of node:test, Jest, vitest or Sinon. */
const isMock = (value) => typeof value === 'function' && Boolean(value.mock ?? value.isSinonProxy);

/** Calls no getter, since some print a warning. A mock is not copied, or it would outlast its test. */
function copyOf(original) {
  const properties = Object.getOwnPropertyDescriptors(original);
  for (const [name, property] of Object.entries(properties)) {
    if (property.get) property.get = property.get.bind(original);
    if (isMock(property.value))
      properties[name] = { configurable: true, enumerable: true, get: () => original[name] };
  }
  return Object.defineProperties({}, properties);
}

/**
 * Updates a copy, which may have been made while a hand-written stub was in place. Only its name gives such a stub
 * away, so the later function wins unless only the earlier one has the right name.
 */
function update(copy, later) {
  for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(later))) {
    if (typeof value !== 'function' || isMock(value)) continue;
    if (value.name !== name && copy[name]?.name === name && !isMock(copy[name])) continue;
    Reflect.defineProperty(copy, name, { value });
  }
}

function createLoader() {
  const { compile, evaluate } = require('./bundled.cjs');
  // Now, since the first start may be in a test that has mocked these. Not `util`: copying it opens stderr.
  const script = compile('kvorum');
  for (const name of ['crypto', 'fs', 'fs/promises', 'net', 'os', 'path', 'worker_threads'])
    requireUnmocked(`node:${name}`);
  let library;
  return {
    importBuiltins: () => import('./builtins.mjs'),

    /**
     * The exports of a module that scripts/bundle-library.mjs lists. They are a copy, on which a test may spy.
     * A caller that can import passes `builtins`.
     */
    fromBundle(name, builtins) {
      if (builtins !== undefined)
        for (const imported of Object.values(builtins))
          update(unmocked(imported.default), imported);
      else if (library === undefined) copies.forEach(update);
      library ??= evaluate(script, requireUnmocked).library;
      return { ...library[name]() };
    },
  };
}

const isSandboxed = main.Object !== Object;

module.exports = isSandboxed ? nodeModule()._load(__filename) : createLoader();
