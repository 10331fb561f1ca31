import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  CATALOG,
  listOf,
  SERVICE_CAUSES,
  withCauses,
  withUsableAdvice,
} from '../../src/findings/catalog.js';
import { repositoryRoot } from '../support/repository.js';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

test('a detail has no credentials, and a limited length', () => {
  const detailOf = (text: string) => listOf({ backup_failing: text })[0]?.detail;
  assert.equal(
    detailOf('http://me:p@s/s?@proxy:80 refuses https://s3/b?X-Amz-Signature=1 today'),
    'http://proxy:80 refuses https://s3/b today',
  );
  assert.equal(detailOf('x'.repeat(5000))?.length, 1001);
});

test('the manual lists each finding, the critical ones in bold', () => {
  const manual = read('docs/operations.md');
  for (const [name, { severity }] of Object.entries(CATALOG)) {
    assert.ok(manual.includes(`\`${name}\``), name);
    assert.equal(manual.includes(`**\`${name}\`**`), severity === 'critical', name);
  }
});

test('the pages and sections that advice names exist', () => {
  for (const advice of [
    ...Object.values(CATALOG).flatMap((kind) => [kind.advice, kind.withoutQuorum]),
    ...Object.values(SERVICE_CAUSES).map((cause) => cause.advice),
  ]) {
    for (const [, page = '', section = ''] of advice.matchAll(
      /(docs\/[\w-]+\.md)(?:, "(.*?)")?/g,
    )) {
      assert.ok(read(page).includes(`## ${section}`), advice);
    }
  }
});

/** Any other command counts as one that needs a quorum. */
const COMMAND_WITH_QUORUM = /\b(?:kvorum|etcdctl) (?!status\b)/;
const STEP_WITH_QUORUM =
  /replace (?:it|the member|the other|a machine)|delete (?:keys|some)|\bcompact\b|"Alarms"/i;
const needsQuorum = ({ advice }: { advice: string }): boolean =>
  COMMAND_WITH_QUORUM.test(advice) || STEP_WITH_QUORUM.test(advice);

const LEADERLESS = ['no_quorum', 'no_leader', 'waiting_for_members'];
const ALL_OTHERS = Object.fromEntries(
  Object.keys(CATALOG).flatMap((name) => (LEADERLESS.includes(name) ? [] : [[name, '']])),
);

for (const cause of LEADERLESS) {
  test(`beside ${cause}, no advice needs a quorum`, () => {
    assert.deepEqual(listOf({ ...ALL_OTHERS, [cause]: '' }).filter(needsQuorum), []);
  });
}

test('with a quorum, advice names the commands, and only such advice has a second text', () => {
  assert.deepEqual(
    listOf(ALL_OTHERS)
      .filter(needsQuorum)
      .map(({ name }) => name),
    Object.entries(CATALOG).flatMap(([name, kind]) =>
      kind.advice === kind.withoutQuorum ? [] : name,
    ),
  );
});

test('the advice of an earlier version is replaced, and that of an unknown finding stays', () => {
  const told = (name: string) => ({
    name,
    severity: 'warning',
    summary: '',
    detail: '',
    advice: 'Run `kvorum quota set`.',
  });
  const findings = withUsableAdvice(['no_quorum', 'tenant_quota_low', 'constructor'].map(told));
  assert.deepEqual(findings.map(needsQuorum), [false, false, true]);
});

for (const [cause, { advice }] of Object.entries(SERVICE_CAUSES)) {
  test(`for the cause "${cause}", that member and the others give the same advice, also without a leader`, () => {
    const findings = listOf({ no_leader: '', out_of_service: '', members_down: '' });
    const [, own, others] = withUsableAdvice(withCauses(findings, cause, [cause]));
    assert.ok(own?.advice.startsWith(advice) && others?.advice.startsWith(advice));
    assert.equal(others?.summary, 'Some members are out of service');
    assert.doesNotMatch(others?.advice ?? '', /Start them/);
  });
}

test('members that are absent for different causes each get their advice', () => {
  const [down] = withCauses(listOf({ members_down: '' }), '', ['slow', '', 'full', 'full']);
  assert.equal(down?.summary, 'Some members are unreachable or out of service');
  assert.deepEqual(down?.advice.match(/full disk|slow disk,|Start them/g), [
    'full disk',
    'slow disk,',
    'Start them',
  ]);
  const unreachable = listOf({ members_down: '' });
  assert.deepEqual(withCauses(unreachable, '', ['']), unreachable);
});
