import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/repository.js';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const withoutCode = (text: string): string => text.replace(/^ *```.*?^ *```/gms, '');

const filesIn = (...directories: string[]): string[] =>
  directories.flatMap((directory) =>
    readdirSync(join(repositoryRoot, directory), {
      recursive: true,
      encoding: 'utf8',
    }).map((name) => join(directory, name)),
  );

/** By name, since users keep notes of their own beside them. */
const TOP_PAGES = ['CHANGELOG.md', 'CONTRIBUTING.md', 'README.md', 'SECURITY.md'];

const pages = [...TOP_PAGES, ...filesIn('bench', 'deploy', 'docs', 'proto', 'test')].filter(
  (path) => path.endsWith('.md'),
);

/** As GitHub makes them of headings. */
const anchorsOf = (page: string): string[] =>
  [...withoutCode(read(page)).matchAll(/^#+ (.*)/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-'),
  );

function leadsSomewhere(target: string): boolean {
  const [path = '', anchor] = target.split('#');
  return (
    existsSync(join(repositoryRoot, path)) &&
    (anchor === undefined || anchorsOf(path).includes(anchor))
  );
}

const linksOf = (page: string): string[] =>
  [...withoutCode(read(page)).matchAll(/\]\((?!\w+:)([^)\s]+)\)/g)].map(([, link = '']) =>
    link.startsWith('#') ? page + link : join(dirname(page), link),
  );

test('every link of a page leads to a file, and to a heading in it', () => {
  assert.ok(leadsSomewhere('README.md#limits') && !leadsSomewhere('README.md#limit'));
  const dead = pages.flatMap((page) =>
    linksOf(page)
      .filter((link) => !leadsSomewhere(link))
      .map((link) => `${page}: ${link}`),
  );
  assert.deepEqual(dead, []);
});

test('every page that a message, an alert or a comment names exists', () => {
  const named = filesIn('src', 'ui', 'deploy')
    .filter((path) => /\.(?:tsx?|ya?ml|tpl|txt|service)$/.test(path))
    .flatMap((path) => read(path).match(/\bdocs\/[\w-]+\.md(?:#[\w-]+)?/g) ?? []);
  assert.notEqual(named.length, 0);
  assert.deepEqual(
    named.filter((target) => !leadsSomewhere(target)),
    [],
  );
});

test('the README or the architecture page leads to every page of the manual', () => {
  const reached = ['README.md', 'docs/architecture.md'].flatMap(linksOf);
  assert.deepEqual(
    pages.filter((page) => dirname(page) === 'docs' && !reached.includes(page)),
    [],
  );
});

test('the manual names a version of kvorum by its number, which a reader can look up', () => {
  const vague = /\b(?:earlier|older|previous|this)\s+(?:kvorum|version|release|build)s?\b/gi;
  const manual = pages.filter((page) => /^(?:README|bench|deploy|docs)\b/.test(page));
  assert.deepEqual(
    manual.flatMap((page) => (read(page).match(vague) ?? []).map((words) => `${page}: ${words}`)),
    [],
  );
});
