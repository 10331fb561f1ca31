/**
 * Loads a program that scripts/bundle-programs.mjs has put into one file, with what V8 had compiled of
 * it before: reading and compiling hundreds of modules takes longer than all that a short command does, and most of
 * the time in which a server starts.
 */

// The library loads this file inside a test, which may have replaced whole modules for `require`.
const builtin = process.getBuiltinModule;
const { readFileSync, statSync, writeFileSync } = builtin('node:fs');
const { join } = builtin('node:path');
const { Script } = builtin('node:vm');

const DIST = join(__dirname, '..', 'dist');
const DIRECTORY = join(DIST, 'programs');
const MAYBE = { throwIfNoEntry: false };

const fileOf = (name) => join(DIRECTORY, `${name}.cjs`);
const compiledFileOf = (name) => `${fileOf(name)}.cache`;

/**
 * Compiled code fits only the release of Node.js that made it. V8 checks its own version, but releases of one line
 * share that and differ in their patches: code from 20.20 ends 20.12 with a segmentation fault.
 */
const MAKER = `${process.arch} ${process.version}`;

/**
 * Keeps what V8 has compiled of a program for the next time. It is kept twice: V8 runs compiled code as it finds it,
 * and one wrong bit ends the process without a word. A digest would tell as well, but to load Node's cryptography
 * takes longer than to read a second copy.
 */
exports.keepCompiled = (name, script) => {
  const code = script.createCachedData();
  writeFileSync(compiledFileOf(name), Buffer.concat([code, code, Buffer.from(MAKER)]));
};

/** What was kept; undefined if there is none, or it is damaged or of another processor or Node.js. */
const compiledCode = (name) => {
  try {
    const file = readFileSync(compiledFileOf(name));
    const end = file.length - MAKER.length;
    const code = file.subarray(0, end / 2);
    const isWhole = code.equals(file.subarray(end / 2, end));
    return isWhole && file.latin1Slice(end) === MAKER ? code : undefined;
  } catch {
    // It is only slower without.
    return undefined;
  }
};

/** The compiled script of a program: a function as Node makes them of CommonJS modules, which the file begins with. */
exports.compile = (name, { useCache = true } = {}) => {
  const filename = fileOf(name);
  const cachedData = useCache ? compiledCode(name) : undefined;
  return new Script(readFileSync(filename, 'latin1'), { filename, cachedData });
};

/** What a compiled script exports. */
exports.evaluate = (script, load = require) => {
  const module = { exports: {} };
  script.runInThisContext()(module.exports, load, module, fileOf('program'), DIRECTORY);
  return module.exports;
};

/**
 * Lists read the disk in all but four threads of Node's pool (src/storage/backend/batch-reads.ts). Its size is fixed
 * at its first use, which a preloaded module may have made.
 */
const enlargeThreadPool = () => {
  const options = [...process.execArgv, process.env.NODE_OPTIONS].join(' ');
  if (!/(^| )-r |--require|--import|loader/.test(options)) process.env.UV_THREADPOOL_SIZE ??= '12';
};

/** The programs of the server. In a clone, what `tsc` has compiled since the last build is taken instead. */
exports.loadPrograms = async () => {
  enlargeThreadPool();
  const bundle = statSync(fileOf('kvorum'), MAYBE);
  if (bundle === undefined) {
    console.error('kvorum is not built yet: npm ci && npm run build');
    process.exit(1);
  }
  const compiled = statSync(join(DIST, '.tsbuildinfo'), MAYBE);
  if (compiled !== undefined && compiled.mtimeMs > bundle.mtimeMs) {
    return import('../dist/src/cli/programs.js');
  }
  return exports.evaluate(exports.compile('kvorum'));
};
