// Checks that every export of src/ is imported somewhere. An exported type may also be used in its own file only,
// since a signature names it.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = resolve(dirname(fileURLToPath(import.meta.url)), '..');
/** Users import these files (`exports` in package.json), bin/ calls them, or they are generated. */
const EXEMPT = `library/index. library/common. library/paths/ embed/index. discovery/index.
  base/logger. base/random. cli/etcdctl. cli/programs. proto/generated/`.split(/\s+/);

const NAMED = /^(import|export)(?: type)? \{([^}]*)\}\s+from\s+'(\.[^']+)'/gm;
const STARRED = /^export \* from '(\.[^']+)'/gm;
/** Imports of a whole file, and paths that a build step or a child process loads. */
const WHOLE = /(?:\* as \w+ from |import\(\s*|new URL\(\s*)'(\.[^']+)'|['/](src\/[\w/-]+\.js)'/g;
const DECLARED =
  /^export (?:abstract |async )?(class|const|let|function\*?|interface|type) (\w+)/gm;

const texts = new Map();
for (const directory of ['src', 'ui', 'test', 'bench', 'scripts', 'bin']) {
  for (const name of readdirSync(join(root, directory), { recursive: true })) {
    const path = `${directory}/${name.replaceAll(sep, '/')}`;
    if (/\.[cm]?[jt]sx?$/.test(path)) texts.set(path, readFileSync(join(root, path), 'utf8'));
  }
}

const sourceOf = (path) => path.replace(/^dist\//, '').replace(/\.js$/, '.ts');
const targetOf = (from, name) =>
  sourceOf(relative(root, resolve(root, dirname(from), name)).replaceAll(sep, '/'));
const countOf = (word, text) => text.match(RegExp(`\\b${word}\\b`, 'g'))?.length ?? 0;
const withStarred = (path) => [
  path,
  ...[...(texts.get(path) ?? '').matchAll(STARRED)].map(([, from]) => targetOf(path, from)),
];

/** As `path name`. */
const imported = new Set();
/** By path: the texts that may use any of its exports. */
const wholeUsers = new Map();
const candidates = [];
for (const [path, text] of texts) {
  for (const [, keyword, list, from] of text.matchAll(NAMED)) {
    for (const [, name, alias = name] of list.matchAll(/(?:type )?(\w+)(?: as (\w+))?/g)) {
      for (const source of withStarred(targetOf(path, from))) imported.add(`${source} ${name}`);
      if (keyword === 'export') candidates.push([path, alias]);
    }
  }
  for (const [, from, fromRoot] of text.matchAll(WHOLE)) {
    const target = from === undefined ? sourceOf(fromRoot) : targetOf(path, from);
    wholeUsers.set(target, [...(wholeUsers.get(target) ?? []), text]);
  }
  for (const [, kind, name] of text.matchAll(DECLARED)) {
    const isType = kind === 'interface' || kind === 'type';
    if (!isType || countOf(name, text) === 1) candidates.push([path, name]);
  }
}

const unused = candidates.filter(
  ([path, name]) =>
    path.startsWith('src/') &&
    !EXEMPT.some((start) => path.startsWith(`src/${start}`)) &&
    !imported.has(`${path} ${name}`) &&
    !wholeUsers.get(path)?.some((text) => countOf(name, text) > 0),
);
for (const [path, name] of unused) console.error(`${path}: nothing imports ${name}`);
if (unused.length > 0) process.exit(1);
console.log('exports: all are used');
