import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { relate } from '../../src/base/knob.js';
import { brokenRelation, drawLimits, KNOBS, useLimits } from '../support/limits.js';
import { repositoryRoot } from '../support/repository.js';

const SOURCE = join(repositoryRoot, 'src');
const files = readdirSync(SOURCE, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => ({ name: basename(name, '.ts'), text: readFileSync(join(SOURCE, name), 'utf8') }));

test('a knob is named after its file and its constant, and no two have one name', () => {
  const expected = files.flatMap(({ name, text }) =>
    [...text.matchAll(/const (\w+) = knob\(/g)].map(([, constant]) => `${name}.${constant}`),
  );
  assert.deepEqual(
    KNOBS.map(({ name }) => name),
    [...new Set(expected)].sort(),
  );
});

test('no constant keeps the value that a knob had when its module was loaded', () => {
  const names = KNOBS.map(({ name }) => name.split('.').at(-1)).join('|');
  const keeping = new RegExp(`^(export )?const \\w+ =[^;>]*\\b(${names})\\.value\\b`, 'gm');
  const kept = files.flatMap(({ text }) => text.match(keeping) ?? []);
  assert.deepEqual(kept, []);
});

test('only tests can reach all knobs', () => {
  const users = files.filter(({ text }) => /\bdeclared\b[^;]*\/knob\.js/.test(text));
  assert.deepEqual(users, []);
});

test('each small value of each knob is drawn, and no draw breaks a relation', () => {
  const missing = new Set(KNOBS.flatMap(({ name, small }) => small.map((n) => `${name} ${n}`)));
  for (let seed = 0; seed < 300 && missing.size > 0; seed++) {
    const limits = drawLimits(seed, 90);
    assert.equal(brokenRelation(limits), undefined);
    for (const [name, value] of Object.entries(limits)) missing.delete(`${name} ${value}`);
  }
  assert.deepEqual([...missing], []);
});

test('limits hold until they are taken back', () => {
  const limits = drawLimits(1, 100);
  const restore = useLimits(limits);
  for (const { name, value, production } of KNOBS) assert.equal(value, limits[name] ?? production);
  restore();
  for (const { value, production } of KNOBS) assert.equal(value, production);
});

test('an unknown knob is refused, and so is a relation that production breaks', () => {
  assert.throws(() => useLimits({ nothing: 1 }), /there is no knob nothing/);
  assert.throws(() => relate('one is two', () => false), /invariant violated: one is two/);
});
