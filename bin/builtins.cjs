/**
 * Gives the library's bundle Node's built-in modules as `import` would. Node snapshots their named exports at their
 * first import, so a test's later mocks do not reach an ES module. The bundle is CommonJS, and would see every mock.
 *
 * The user's modules get that same snapshot, so nothing is imported before the library needs it.
 */
const { isBuiltin } = require('node:module');

/** Like `import`, `getBuiltinModule` ignores modules that a test has replaced for `require`. */
const load = (name) => process.getBuiltinModule(name) ?? require(name);

const named = (names) => names.split(' ').map((name) => `node:${name}`);

// What the sources of each part import and tests are likely to mock. Any other module is copied at its first use.
const OF_CONFIG = named('fs fs/promises net os path util v8');
const OF_INDEX = [...OF_CONFIG, 'node:worker_threads'];
const OF_SERVER = [
  ...OF_INDEX,
  ...named('crypto dns dns/promises http http2 https stream/promises tls url zlib'),
];

// The keys of both maps are the modules as `require` returns them.
const namespaces = new Map();
const copies = new Map();

/** Of node:test, Jest, vitest or Sinon. */
const isMock = (value) => Boolean(value.mock ?? value.isSinonProxy);

/** Calls no getter, since some print a warning. A mock is not copied, or it would outlast its test. */
function copyOf(original) {
  const properties = Object.getOwnPropertyDescriptors(original);
  for (const [name, { value, enumerable, get }] of Object.entries(properties)) {
    if (get) properties[name].get = get.bind(original);
    if (typeof value !== 'function') continue;
    const copied = isMock(value) ? undefined : value;
    properties[name] = {
      enumerable,
      get: () => namespaces.get(original)?.[name] ?? copied ?? original[name],
    };
  }
  return Object.defineProperties({}, properties);
}

/** Like `require`, but a built-in module is a copy. Once it is imported, the copy has the import's functions. */
function requireUnmocked(name) {
  const original = load(name);
  // Classes such as that of `events`, and `process`, cannot be copied.
  if (!isBuiltin(name) || original.constructor !== Object) return original;
  if (!copies.has(original)) copies.set(original, copyOf(original));
  return copies.get(original);
}

const isImported = (name) => namespaces.has(load(name));

/** Records the first import of a module. tsx compiles one into getters that see every mock, so that does not count. */
function useImport(name, namespace) {
  if (isImported(name)) return;
  const properties = Object.values(Object.getOwnPropertyDescriptors(namespace));
  if (properties.some(({ get }) => get)) requireUnmocked(name);
  else namespaces.set(load(name), namespace);
}

async function importAll(names) {
  if (names.every(isImported)) return;
  await Promise.all(names.map(async (name) => useImport(name, await import(name))));
}

/** For `defaultConfig()`, which cannot wait: the ES entry point makes the imports, if this Node.js can require it. */
function importIndexNow() {
  if (OF_INDEX.every(isImported)) return;
  try {
    require('../dist/programs/library/index.js');
  } catch (error) {
    if (error.code !== 'ERR_REQUIRE_ESM') throw error;
  }
}

/** Copies the modules now, and ignores imports. Jest's test files share the bundle, but must not share stubs. */
function copyAll() {
  for (const name of OF_SERVER) {
    requireUnmocked(name);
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
  copyAll,
};
