// Checks the import rule of docs/architecture.md: a module (a directory of src/) imports only from the
// modules listed for it here, which all lie below it; and no import cycle exists between files, there or in bench/.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';

const MODULES = {
  base: [],
  proto: ['base'],
  kubernetes: [],
  profiling: ['base'],
  transport: ['base'],
  raft: ['base', 'proto'],
  storage: ['base', 'proto', 'raft'],
  mvcc: ['base', 'proto', 'storage'],
  lease: ['base', 'proto', 'storage'],
  auth: ['base', 'proto', 'storage'],
  membership: ['base', 'proto', 'storage'],
  peer: ['base', 'proto', 'raft'],
  backup: ['base', 'proto', 'raft', 'storage', 'transport'],
  server: [
    ...['base', 'proto', 'raft', 'storage', 'mvcc', 'lease', 'auth', 'membership', 'peer'],
    'backup',
    'config',
  ],
  recovery: [
    'base',
    'proto',
    'raft',
    'storage',
    'mvcc',
    'lease',
    'auth',
    'membership',
    'peer',
    'backup',
    'server',
  ],
  start: [
    'base',
    'proto',
    'raft',
    'storage',
    'mvcc',
    'auth',
    'membership',
    'peer',
    'backup',
    'server',
    'recovery',
  ],
  tracing: ['base', 'proto', 'transport'],
  audit: ['base', 'proto', 'transport'],
  findings: [
    'base',
    'proto',
    'storage',
    'membership',
    'peer',
    'backup',
    'server',
    'start',
    'transport',
  ],
  api: [
    'base',
    'proto',
    'mvcc',
    'lease',
    'auth',
    'membership',
    'server',
    'start',
    'transport',
    'findings',
  ],
  http: [
    'base',
    'proto',
    'profiling',
    'membership',
    'peer',
    'backup',
    'server',
    'findings',
    'api',
    'transport',
  ],
  ui: ['base', 'proto', 'transport', 'http'],
  config: ['base'],
  discovery: ['base', 'proto', 'storage', 'membership', 'transport', 'config'],
  embed: [
    ...['discovery', 'findings', 'start'],
    ...['base', 'proto', 'profiling', 'raft', 'storage', 'mvcc', 'lease', 'auth', 'membership'],
    ...['peer', 'backup', 'server', 'transport', 'tracing', 'audit', 'api', 'http', 'ui', 'config'],
  ],
  proxy: ['base', 'proto', 'transport', 'api', 'http', 'config', 'discovery', 'embed'],
  logging: ['base', 'config'],
  library: ['base', 'config', 'embed', 'logging'],
  daemon: ['base', 'config', 'discovery', 'embed', 'logging'],
  cli: [
    ...['recovery', 'daemon'],
    ...['base', 'proto', 'kubernetes', 'storage', 'backup', 'server', 'transport', 'audit'],
    ...['auth', 'findings', 'config', 'discovery', 'embed', 'proxy', 'logging', 'library'],
  ],
};

/** The parts of the modules that make up a member, from the bottom up: each imports only those before it. */
const ORDERS = {
  server: `options errors metrics member-marker kv state replication service-state own-requests snapshots
    member-data member-snapshots peer-link space admission intake leadership backlog version membership apply backup-source
    raft-node replica leases services start-lines server index`,
  recovery: 'directory restore migration backup salvage',
};

const root = resolve(import.meta.dirname ?? dirname(new URL(import.meta.url).pathname), '..');
const source = join(root, 'src');
const problems = [];
const graph = new Map();

function* typescriptFiles(directory) {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) yield* typescriptFiles(path);
    else if (entry.name.endsWith('.ts')) yield path;
  }
}

const moduleOf = (file) => relative(source, file).split(sep)[0];
const partOf = (file) => relative(source, file).split(/[\\/.]/)[1];
const rankOf = (file) => ORDERS[moduleOf(file)].split(/\s+/).indexOf(partOf(file));
const IMPORT =
  /^\s*(?:import|export)\b[^;'"]*?from\s+['"](\.[^'"]+)['"]|\bimport\(\s*['"](\.[^'"]+)['"]\s*\)/gm;

function importsOf(file) {
  const targets = [...readFileSync(file, 'utf8').matchAll(IMPORT)].map((match) =>
    resolve(dirname(file), match[1] ?? match[2]).replace(/\.js$/, '.ts'),
  );
  return new Set(targets.filter((target) => existsSync(target)));
}

for (const file of typescriptFiles(source)) {
  const module = moduleOf(file);
  const allowed = MODULES[module];
  if (allowed === undefined) {
    problems.push(`${relative(root, file)}: the module ${module} is not listed`);
    continue;
  }
  if (module in ORDERS && rankOf(file) < 0) {
    problems.push(`${relative(root, file)}: ${module}/${partOf(file)} is not in ORDERS`);
    continue;
  }
  const targets = importsOf(file);
  for (const target of targets) {
    const targetModule = moduleOf(target);
    if (targetModule !== module && !allowed.includes(targetModule)) {
      problems.push(`${relative(root, file)}: ${module} may not import from ${targetModule}`);
    } else if (module in ORDERS && targetModule === module && rankOf(target) > rankOf(file)) {
      problems.push(
        `${relative(root, file)}: ${partOf(file)} lies below ${module}/${partOf(target)}`,
      );
    }
  }
  graph.set(file, targets);
}

for (const file of typescriptFiles(join(root, 'bench'))) graph.set(file, importsOf(file));

// Depth-first search; a file met again on the current path closes a cycle.
const state = new Map();
function visit(file, path) {
  if (state.get(file) === 'done') return;
  if (state.get(file) === 'open') {
    const cycle = [...path.slice(path.indexOf(file)), file].map((name) => relative(root, name));
    problems.push(`import cycle: ${cycle.join(' -> ')}`);
    return;
  }
  state.set(file, 'open');
  for (const target of graph.get(file) ?? []) visit(target, [...path, file]);
  state.set(file, 'done');
}
for (const file of graph.keys()) visit(file, []);

for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exit(1);
console.log(`modules: ${graph.size} files, imports only downward, no cycles`);
