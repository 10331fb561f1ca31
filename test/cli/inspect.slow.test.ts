/** `usage` and `history`, against a member and against an etcd, which lacks the methods behind them. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { missingProgramNotice, oracleServer, type Program } from '../support/programs.js';
import { waitUntil } from '../support/wait.js';
import { etcdctl } from './golden-replay.js';

/** Four prefixes and a key, one of them with a history. */
async function startFilled(t: { after(step: () => Promise<void>): void }, program?: Program) {
  const member = await startMember(t, program === undefined ? {} : { program });
  const run = async (...args: string[]) => {
    const { stdout, stderr } = await etcdctl([...args, `--endpoints=${member.clientAddress}`]);
    return { text: stdout.toString(), stderr };
  };
  for (const [key, size] of [
    ['pods/a', 5000],
    ['pods/b', 100],
    ['leases/a', 1],
    ['e\u001b', 1],
  ] as const) {
    await run('put', `/registry/${key}`, 'x'.repeat(size));
  }
  for (const limits of ['{"cpu":1,"memory":2}', '{"cpu":1,"memory":3}']) {
    await run('put', '/registry/config', limits);
  }
  return run;
}

/** The last column and the number of keys of each line below the header. */
const linesOf = (text: string): string[] =>
  text
    .trimEnd()
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/ {2,}/))
    .map((cells) => `${cells[1]} ${cells.at(-1)}`);

test('usage shows the largest prefixes, and what is behind them', async (t) => {
  const run = await startFilled(t);
  const { text, stderr } = await run('usage', '--limit=2');
  assert.equal(stderr, '');
  assert.match(
    text,
    /^ +SIZE +KEYS +OLD VERSIONS +SIZE OF OLD VERSIONS +WRITES\/MIN +PREFIX\n *5\.2 kB /,
  );
  assert.deepEqual(linesOf(text), [
    '2 /registry/pods/',
    '1 /registry/config',
    '2 (2 more)',
    '5 (all below /registry/)',
  ]);
  // What a terminal would take for a command is quoted.
  assert.match((await run('usage', '/registry/e')).text, / "\/registry\/e\\x1b"\n/);
  const json = JSON.parse((await run('usage', '/registry/pods/', '-w', 'json')).text);
  assert.equal(json.folders[0].name, '/registry/pods/a');
  assert.match((await run('usage', '-w', 'table')).text, /│ +PREFIX +│\n/);
  assert.match((await run('usage', '--sort-by=size', 'a', 'b')).stderr, /accepts one prefix/);
  assert.match((await run('usage', '--sort-by=x')).stderr, /one of: size, writes, keys, old/);
});

test('history shows versions, deletions, and what has changed', async (t) => {
  const run = await startFilled(t);
  await run('del', '/registry/config');
  const revision = 8;
  const old = await run('get', '/registry/config', '--rev=7', '-w', 'yaml');
  assert.equal(old.text, '# /registry/config\ncpu: 1\nmemory: 3\n');
  assert.match(
    (await run('history', '/registry/config')).text,
    /^REVISION +VERSION .*\n +8 +deleted .* \d\d:\d\d:\d\d\.\d{3}(?:Z|[+-]\d\d:\d\d)\n +7 +2 +20 B .*\n +6 +1 /,
  );
  const { text } = await run('history', '/registry/config', '--diff', '--limit=2');
  assert.match(
    text,
    /\n {4} {2}\{\n {6} {2}"cpu": 1,\n {4}- {3}"memory": 2\n {4}\+ {3}"memory": 3\n/,
  );
  await run('compaction', String(revision - 1));
  const rest = await run('history', '/registry/config', '--values');
  assert.match(rest.text, /"memory": 3/);
  assert.match(rest.stderr, /^Older versions missing: 1\. .* compacted up to revision 7\.\n$/);
  // An API server may store JSON.
  for (const code of ['c2VzYW1l', 'b3Blbg==']) {
    const secret = { apiVersion: 'v1', kind: 'Secret', data: { code } };
    await run('put', '/registry/secrets/door', JSON.stringify(secret));
  }
  for (const option of ['--diff', '--values']) {
    const { text } = await run('history', '/registry/secrets/door', option);
    assert.match(text, /code: \(masked, 6 bytes\)/);
    assert.doesNotMatch(text, /c2VzYW1l|b3Blbg/);
  }
  const none = await run('history', '/registry/none', '-w', 'json');
  assert.deepEqual(JSON.parse(none.text).versions, []);
  assert.match(none.stderr, /The key does not exist/);
});

test('of an etcd they tell what can be read', async (t) => {
  const program = oracleServer();
  if (program === undefined) {
    t.skip(missingProgramNotice('etcd'));
    return;
  }
  const run = await startFilled(t, program);
  const usage = await run('usage', '--limit=2');
  assert.deepEqual(linesOf(usage.text), [
    '2 /registry/pods/',
    '1 /registry/config',
    '2 (2 more)',
    '5 (all below /registry/)',
  ]);
  assert.match(usage.stderr, /old versions and writes are unknown/);
  assert.match((await run('history', '--prefix', '/')).stderr, /cannot list the revisions/);
  const history = await run('history', '/registry/config', '--diff');
  assert.match(history.text, /\n +7 +2 +20 B +- +-\n[\s\S]*\n +6 +1 /);
  assert.match(history.stderr, /^This server is not kvorum: times, deletions .*\n$/);
});

test("history tells who wrote, from the member's audit log or from copies", async (t) => {
  const directory = temporaryDirectory(t);
  const [own, moved] = [join(directory, 'own'), join(directory, 'moved')];
  const [log, copy] = [join(own, 'audit.log'), join(moved, 'audit.log')];
  mkdirSync(own);
  const member = await startMember(t, { flags: [`--audit-log=${log}`, '--bcrypt-cost=4'] });
  const run = async (line: string): Promise<string> => {
    const options = [
      `--endpoints=${member.clientAddress}`,
      '--command-timeout=60s',
      '--dial-timeout=60s',
    ];
    const { stdout, stderr } = await etcdctl([...line.split(' '), ...options]);
    return stdout.toString() + stderr;
  };
  await run('put /a 1');
  for (const user of ['root', 'ann']) await run(`user add ${user}:word`);
  await run('role add writer');
  await run('role grant-permission writer readwrite / --prefix');
  await run('user grant-role ann writer');
  await run('auth enable');
  await run('put /a 2 --user=ann:word');
  await run('del / --prefix --user=root:word');
  await waitUntil('the last line', () => readFileSync(log, 'utf8').includes('DeleteRange'));

  const authors =
    / BY\n +4 +deleted .* root@127.0.0.1\n +3 .* ann@127.0.0.1\n +2 .* {2}127.0.0.1\n$/;
  assert.match(await run('history /a --user=root:word'), authors);
  const { versions } = JSON.parse(await run('history /a --user=root:word -w json'));
  assert.deepEqual(versions[1].author, { client: '127.0.0.1', user: 'ann' });
  // Only root is told where the log is.
  assert.doesNotMatch(await run('history /a --user=ann:word'), /BY|audit/);
  // As logrotate does. The answer is the same before and after the member has opened a new file.
  renameSync(log, `${log}.1`);
  assert.match(await run('history /a --user=root:word'), authors);
  await waitUntil('a new file', () => existsSync(log));
  assert.match(await run('history /a --user=root:word'), authors);
  // A member creates a missing file again, but not its directory.
  renameSync(own, moved);
  assert.match(await run('history /a --user=root:word'), /audit.log cannot be read here/);
  assert.match(await run(`history /a --user=ann:word --audit-log=${copy}`), authors);
  assert.match(await run(`history /a --user=root:word --audit-log=${log}.none`), /no such file/);
});
