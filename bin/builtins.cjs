/**
 * Gives the library's bundle Node's built-in modules as `import` would. Node fixes their named exports at their first
 * import, so a test's later mocks do not reach an ES module. The bundle is CommonJS, and would see every mock.
 *
 * That first import fixes them for the user's modules too, so nothing is imported before the library needs it.
 */
const { isBuiltin } = require('node:module');

const named = (names) => names.split(' ').map((name) => `node:${name}`);

const OF_CONFIG = named('fs fs/promises net os path util v8');
const OF_INDEX = [...OF_CONFIG, 'node:worker_threads'];
const OF_SERVER = [
  ...OF_INDEX,
  ...named('crypto dns dns/promises http http2 https stream/promises tls url zlib'),
];

/** Both by the module that `require` returns. */
const namespaces = new Map();
const copies = new Map();

/** Of node:test, Jest, vitest or Sinon. */
const isMock = (value) => Boolean(value?.mock ?? value?.isSinonProxy);

/** Calls no getter, since some print a warning. */
function copyOf(original) {
  const properties = Object.getOwnPropertyDescriptors(original);
  for (const [name, property] of Object.entries(properties)) {
    if (property.get) property.get = property.get.bind(original);
    if (typeof property.value !== 'function') continue;
    const get = () => {
      const kept = namespaces.get(original)?.[name] ?? property.value;
      // A mock must not outlast its test.
      return isMock(kept) ? original[name] : kept;
    };
    properties[name] = { enumerable: property.enumerable, get };
  }
  return Object.defineProperties({}, properties);
}

/** A module that is not imported keeps the functions that it has at the first call. */
function requireUnmocked(name) {
  const original = require(name);
  // Classes such as that of `events`, and `process`, cannot be copied.
  if (!isBuiltin(name) || original.constructor !== Object) return original;
  if (!copies.has(original)) copies.set(original, copyOf(original));
  return copies.get(original);
}

/** Takes the functions of a module from `namespace`. The first one stays. */
function useImport(name, namespace) {
  if (!namespaces.has(require(name))) namespaces.set(require(name), namespace);
}

let hasBegunImport = false;

async function importAll(names) {
  hasBegunImport = true;
  await Promise.all(names.map(async (name) => useImport(name, await import(name))));
}

/** For a caller that cannot wait. Node.js 20 cannot `require` what it is importing, nor any ES module before 20.19. */
function importIndexNow() {
  if (hasBegunImport || namespaces.has(require('node:fs'))) return;
  try {
    require('../dist/programs/library/index.js');
  } catch (error) {
    if (error.code !== 'ERR_REQUIRE_ESM') throw error;
  }
}

/** For Jest, whose test files share the bundle: a stub at one file's first start would reach all later files. */
function keepPresent() {
  for (const name of [...OF_INDEX, 'node:crypto']) {
    requireUnmocked(name);
    // So that no later import replaces the copy.
    useImport(name, {});
  }
}

module.exports = {
  OF_CONFIG,
  OF_INDEX,
  OF_SERVER,
  requireUnmocked,
  useImport,
  importAll,
  importIndexNow,
  keepPresent,
};
