// Checks rule 7 of CONTRIBUTING.md: clock, randomness, disk and network are dependencies of everything that a
// simulated member is made of (docs/simulation.md). Node's own are used in the files named here alone.
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';

/** What members are made of. The other modules are between them and the operating system. */
const SIMULATED = [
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
  'recovery',
  'start',
  'findings',
  'api',
];

/** APIs that are not deterministic, or that reach outside the process. */
const OUTSIDE = {
  timers: /(?<![.\w#])(?:setTimeout|setInterval|setImmediate)\(|from 'node:timers/,
  time: /\bDate\.now\b|\bnew Date\(\)|(?<![.\w])performance\.now\b|\bprocess\.hrtime\b/,
  randomness: /\bMath\.random\b|\brandom(?:Bytes|Int|UUID)\b/,
  disk: /from 'node:fs/,
  network: /from 'node:(?:net|tls|dns|https?|http2|dgram)/,
  threads: /from 'node:(?:worker_threads|child_process)'/,
};

/** The files that wrap such an API, or use one in code that is not simulated. */
const ALLOWED = {
  'base/clock.ts': ['timers', 'time'],
  'base/random.ts': ['randomness'],
  // Their methods only have the names of Node's timers.
  'base/scope.ts': ['timers'],
  'base/accept-hold.ts': ['timers'],
  'storage/disk.ts': ['disk'],
  // Part of the real disk, and of reading certificates.
  'base/pipes.ts': ['disk'],
  'storage/file-locks.ts': ['disk'],
  'storage/anchors.ts': ['disk'],
  'peer/connector.ts': ['network'],
  // They open the connections of `peer/connector.ts` and of S3.
  'base/go/net.ts': ['network'],
  'base/system-names.ts': ['disk', 'network'],
  // The arguments of the programs.
  'base/byte-text.ts': ['disk'],
  // The limits that the operating system sets to this process.
  'base/process-limits.ts': ['disk'],
  'base/cgroups.ts': ['disk'],
  // For the temporary directories of the library and of commands.
  'base/remove-at-exit.ts': ['disk', 'threads'],
  // It only parses addresses.
  'base/go/proxy.ts': ['network'],
  // Only affects the positions of keys in a hash table, which are not observable.
  'mvcc/key-index/key-table.ts': ['randomness'],
  // A thread of its own, beside the member, hashes passwords.
  'auth/password-thread.ts': ['randomness', 'threads'],
  'base/threads.ts': ['threads'],
  // Salts, and a service on the network: a simulated backup is a directory without a key.
  'backup/storage/encrypted.ts': ['randomness'],
  'backup/storage/s3/http.ts': ['network'],
  'backup/storage/s3/agents.ts': ['network'],
  'backup/storage/s3/settings.ts': ['network'],
  // A program that works on the files of a member that does not run.
  'recovery/restore/defragment.ts': ['disk'],
};

const source = join(import.meta.dirname, '..', 'src');

/** Code without comments, and without imports of types, which are gone when it runs. */
function withoutTypes(text) {
  return text
    .replace(/\/\*[\s\S]*?\*\/|(?<!:)\/\/.*$/gm, '')
    .replace(/^import type [^;]*;$|^import \{(?:\s*type \w+,?)+\s*\} from [^;]*;$/gm, '');
}

const problems = [];
const unused = new Set(
  Object.entries(ALLOWED).flatMap(([file, kinds]) => kinds.map((kind) => `${file}: ${kind}`)),
);
for (const module of SIMULATED) {
  for (const name of readdirSync(join(source, module), { recursive: true })) {
    if (!name.endsWith('.ts')) continue;
    const path = join(source, module, name);
    const file = relative(source, path).replaceAll(sep, '/');
    const code = withoutTypes(readFileSync(path, 'utf8'));
    for (const [kind, pattern] of Object.entries(OUTSIDE)) {
      const found = pattern.exec(code)?.[0];
      if (found === undefined || unused.delete(`${file}: ${kind}`)) continue;
      problems.push(`src/${file}: "${found}": ${kind} must come in as a dependency`);
    }
  }
}
for (const rest of unused) problems.push(`src/${rest} is allowed, but not used any more`);

for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exit(1);
console.log('determinism: members take clock, randomness, disk and network as dependencies');
