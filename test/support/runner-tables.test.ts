/** The runner's schedule, and that its tables and the READMEs of test/ agree with the tree. */

import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { withSlashes } from './platforms.js';
import { repositoryRoot } from './repository.js';
import { turns } from './wait.js';

const load = (name: string) =>
  import(pathToFileURL(join(repositoryRoot, 'scripts', 'tests', `${name}.mjs`)).href);
const { AREAS, CORE, areasOf } = await load('areas');
const { ON_DISK } = await load('directories');
const { isAmong, nameOf } = await load('names');
const { runAll } = await load('schedule');

const directoriesIn = (path: string): string[] =>
  readdirSync(join(repositoryRoot, path), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);

const SLOW = readdirSync(join(repositoryRoot, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.slow.test.ts'))
  .map((path) => withSlashes(path).replace('.test.ts', ''));

test('each pattern of the tables has a slow test', () => {
  const patterns = [CORE, ON_DISK, ...Object.values(AREAS)].flat();
  const unused = patterns.filter((pattern) => !SLOW.some((name) => isAmong([pattern], name)));
  assert.deepEqual(unused, []);
});

test('each module has a row, and each row a file or directory', () => {
  const without = directoriesIn('src').filter((name) => areasOf(`src/${name}/x.ts`).length === 0);
  const stale = Object.keys(AREAS).filter((path) => !existsSync(join(repositoryRoot, path)));
  assert.deepEqual({ without, stale }, { without: [], stale: [] });
});

test('each part of test/data has a slow test', () => {
  const without = readdirSync(join(repositoryRoot, 'test', 'data'))
    // The Finder of macOS leaves a .DS_Store in each directory that it shows.
    .filter((part) => !part.startsWith('.'))
    .filter((part) => !SLOW.some((name) => isAmong(areasOf(`test/data/${part}/x`), name)));
  assert.deepEqual(without, []);
});

for (const directory of ['test', 'test/suites']) {
  test(`${directory}/README.md has one line for each directory`, () => {
    const text = readFileSync(join(repositoryRoot, directory, 'README.md'), 'utf8');
    const listed = [...text.matchAll(/^\| `([\w-]+)\/` \|/gm)].map(([, name]) => name);
    assert.deepEqual(listed.sort(), directoriesIn(directory).sort());
  });
}

test('a file has the same name on every platform', () => {
  assert.equal(nameOf(join('dist', 'test', 'mvcc', 'watch.slow.test.js')), 'mvcc/watch.slow');
});

/** What ran at each moment at which a job began. A job is a name, and the number of its members. */
async function moments(filesAtOnce: number, ...names: string[]): Promise<string[]> {
  const jobs = names.map((name) => ({ name, cost: { seconds: 1, members: Number(name[1]) } }));
  const running: string[] = [];
  const seen: string[] = [];
  const { results } = await runAll(jobs, { filesAtOnce }, async ({ name }: { name: string }) => {
    running.push(name);
    seen.push(running.join(' '));
    await turns();
    running.splice(running.indexOf(name), 1);
    return { name, cost: { seconds: 1 } };
  });
  assert.equal(results.length, names.length);
  return seen;
}

test('at most two clusters run at once, and other files beside them', async () => {
  assert.deepEqual(await moments(4, 'a0', 'b1', 'c3', 'd3', 'e2'), [
    'c3',
    'c3 d3',
    'c3 d3 a0',
    'c3 d3 a0 b1',
    'd3 a0 b1 e2',
  ]);
});

test('a file with two clusters of its own has no other cluster beside it', async () => {
  assert.deepEqual(await moments(4, 'a3', 'b6', 'c1'), ['b6', 'b6 c1', 'c1 a3']);
});

test('a file does not run beside itself', async () => {
  assert.deepEqual(await moments(4, 'a0', 'a0', 'b0'), ['a0', 'a0 b0', 'b0 a0']);
});

test('an optional file is left out if, at the pace of this run, it would end too late', async () => {
  const job = (name: string, seconds: number, isOptional = true) => ({
    name,
    isOptional,
    cost: { seconds, members: 0 },
  });
  const jobs = [job('long', 40), job('short', 10), job('required', 50, false)];
  let secondsLeft = 160;
  const limits = { filesAtOnce: 1, secondsLeft: () => secondsLeft };
  const { results, leftOut } = await runAll(
    jobs,
    limits,
    async ({ name, cost }: (typeof jobs)[0]) => {
      secondsLeft -= 2 * cost.seconds;
      return { name, cost: { seconds: 2 * cost.seconds } };
    },
  );
  const namesOf = (list: typeof jobs) => list.map(({ name }) => name);
  assert.deepEqual([namesOf(results), namesOf(leftOut)], [['required', 'short'], ['long']]);
});
