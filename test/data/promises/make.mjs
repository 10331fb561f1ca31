// Writes the stored data of one commit: see README.md.
//   node test/data/promises/make.mjs <built checkout> <output folder>
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const [checkout, output] = process.argv.slice(2).map((path) => resolve(path));
const folder = mkdtempSync(join(tmpdir(), 'kvorum-promises-'));
const url = 'http://127.0.0.1:23811';
const run = (name, args, input = '') =>
  execFileSync(join(checkout, 'bin', name), args, { cwd: folder, encoding: 'utf8', input, stdio: 'pipe' });
const hasBackup = run('etcd', ['--help']).includes('--backup-url');
/** Users came with the same data format as backups. */
const hasUsers = hasBackup;
/** Standbys came with the same commit as witnesses. */
const hasWitness = run('etcd', ['--help']).includes('--witness-url');
/** Export files came with the same release as moves. */
const hasMoves = run('etcd', ['--help']).includes('--new-addresses');
let login = [];
const ctl = (line, input) => run('etcdctl', [`--endpoints=${url}`, ...login, ...line.split(' ')], input);

const children = [];
process.on('exit', () => children.forEach((child) => child.kill('SIGKILL')));

function launch(name, args) {
  children.push(spawn(join(checkout, 'bin', name), args, { cwd: folder }));
  return children.at(-1);
}

async function until(condition) {
  for (let attempt = 0; !condition(); attempt++) {
    if (attempt === 200) throw new Error(`never true: ${condition}`);
    await setTimeout(500);
  }
}

const start = (writesBackup = hasBackup) => serve(flagsOfOne(writesBackup));

function flagsOfOne(writesBackup) {
  return [
    ...['--data-dir=running', '--snapshot-count=20', '--snapshot-catchup-entries=5'],
    ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    ...['--listen-peer-urls=http://127.0.0.1:0', '--bcrypt-cost=4'],
    ...(writesBackup ? [`--backup-url=file://${folder}/backup`, '--backup-encryption-key-file=backup.key'] : []),
  ];
}

async function serve(flags) {
  const member = launch('etcd', flags);
  member.log = '';
  member.stderr.on('data', (text) => (member.log += text));
  while (!member.log.includes('ready to serve client requests')) {
    if (member.exitCode !== null) throw new Error(member.log);
    await setTimeout(20);
  }
  return member;
}

async function end(member, signal, copy) {
  member.kill(signal);
  await once(member, 'exit');
  cpSync(join(folder, 'running'), join(folder, copy), { recursive: true });
}

async function kill(child) {
  child.kill('SIGKILL');
  await once(child, 'exit');
}

/** A standby that is killed when it has all writes so far. The backup then goes on without it. */
async function makeStandby() {
  const { revision } = JSON.parse(ctl('get /history -w json')).header;
  const standby = launch('etcdutl', ['backup', 'follow', `file://${folder}/backup`, '--backup-encryption-key-file=backup.key', '--data-dir=standby']);
  const state = join(folder, 'standby/standby/state.json');
  await until(() => existsSync(state) && Number(JSON.parse(readFileSync(state, 'utf8')).revision) === revision);
  await kill(standby);
}

/** Two members with a witness: `b` is killed, `a` goes on alone, writes a key, and is killed too. */
async function makePair() {
  mkdirSync(join(folder, 'pair/witness'), { recursive: true });
  // Sockets in the working folder: stored ports could be taken when a test runs.
  const cluster = '--initial-cluster=a=unix://a:1,b=unix://b:1';
  const own = (name) => [`--name=${name}`, `--data-dir=pair/${name}`, `--initial-advertise-peer-urls=unix://${name}:1`, cluster];
  for (const name of ['a', 'b']) run('etcdutl', ['snapshot', 'restore', 'snapshot.db', ...own(name)]);
  const [a, b] = await Promise.all(
    Object.entries({ a: url, b: 'http://127.0.0.1:23812' }).map(([name, clientUrl]) =>
      serve([
        ...own(name),
        ...[`--listen-peer-urls=unix://${name}:1`, `--witness-url=file://${folder}/pair/witness`],
        ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
      ]),
    ),
  );
  const status = () => spawnSync(join(checkout, 'bin/kvorum'), ['status', `--endpoints=${url}`, ...login]).stdout;
  await until(() => status().includes(': ready'));
  await kill(b);
  await until(() => status().includes(': alone'));
  ctl('put alone yes');
  await kill(a);
}

/** Two members that have moved from the sockets `a:1` and `b:1` to `a:2` and `b:2`, and have written a key there. */
async function makeMoved() {
  const own = (name, port) => [
    ...[`--name=${name}`, `--data-dir=moved/${name}`, `--initial-advertise-peer-urls=unix://${name}:${port}`],
    '--initial-cluster=a=unix://a:1,b=unix://b:1',
  ];
  const serveBoth = (port, ...more) =>
    Promise.all(
      Object.entries({ a: url, b: 'http://127.0.0.1:23812' }).map(([name, clientUrl]) =>
        serve([
          ...[...own(name, port), `--listen-peer-urls=unix://${name}:${port}`, ...more],
          ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
        ]),
      ),
    );
  for (const name of ['a', 'b']) run('etcdutl', ['snapshot', 'restore', 'snapshot.db', ...own(name, 1)]);
  await Promise.all((await serveBoth(1)).map(kill));
  const moved = await serveBoth(2, '--new-addresses=a=unix://a:2,b=unix://b:2');
  ctl('put moved yes');
  await Promise.all(moved.map(kill));
}

/** Two members, of which `a` has yielded to a restore at the address of `b`. The stored `b` was down meanwhile. */
async function makeYielded() {
  const otherUrl = 'http://127.0.0.1:23812';
  const own = (name) => [
    ...[`--name=${name}`, `--data-dir=yielded/${name}`, `--initial-advertise-peer-urls=unix://${name}:1`],
    '--initial-cluster=a=unix://a:1,b=unix://b:1',
  ];
  const flags = (name, clientUrl) => [
    ...[...own(name), `--listen-peer-urls=unix://${name}:1`],
    ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
  ];
  for (const name of ['a', 'b']) run('etcdutl', ['snapshot', 'restore', 'snapshot.db', ...own(name)]);
  const members = await Promise.all([serve(flags('a', otherUrl)), serve(flags('b', url))]);
  ctl('put yielded yes');
  await Promise.all(members.map(kill));

  const alone = ['--data-dir=restored', '--initial-cluster=b=unix://b:1'];
  run('etcdutl', ['snapshot', 'restore', 'snapshot.db', ...own('b'), ...alone]);
  const restored = await serve([...flags('b', url), ...alone]);
  ctl('put restored yes');
  const returned = launch('etcd', flags('a', otherUrl));
  returned.stderr.resume();
  await until(() => returned.exitCode !== null);
  await kill(restored);
}

function ask(questions) {
  const answers = {};
  for (const question of questions) {
    // The header names the member, and the remaining time of a lease changes.
    const { header, cluster_id, member_id, revision, raft_term, ttl, ...answer } = JSON.parse(ctl(`${question} -w json`));
    answers[question] = answer;
  }
  return answers;
}

/** The next member starts on a copy of this directory. */
function use(name) {
  rmSync(join(folder, 'running'), { recursive: true });
  cpSync(join(folder, name), join(folder, 'running'), { recursive: true });
}

/** Writes `<name>.json`, which is to that directory what `answers.json` is to the others. */
function record(name, questions, compacted) {
  const { revision } = JSON.parse(ctl('get /history -w json')).header;
  const isLeft = (question) => Number(/--rev=(\d+)/.exec(question)?.[1] ?? compacted) >= compacted;
  writeFileSync(join(folder, `${name}.json`), JSON.stringify({ login, compacted, revision, answers: ask(questions.filter(isLeft)) }));
}

/** A compaction that drops the values and the tombstones of deleted keys. */
async function makeCompacted(name, command, { defragments = false } = {}) {
  use('stopped');
  const member = await start(false);
  ctl(`${command} ${last - 1}`);
  // Without --physical, the answer comes before the deletions.
  await until(() => member.log.includes('finished scheduled compaction'));
  if (defragments) {
    ctl('defrag');
    await until(() => member.log.includes('finished defragment'));
  }
  record(name, questions, last - 1);
  await end(member, 'SIGTERM', name);
}

/** The first start on data of format 2, on a disk too full to end the migration. A new user and key make the old metadata stale. */
async function makeMigrating() {
  mkdirSync(join(folder, 'earlier'));
  const archive = fileURLToPath(new URL('85cb015/data.tar.gz', import.meta.url));
  execFileSync('tar', ['-xzf', archive, '-C', 'earlier', 'killed', 'answers.json'], { cwd: folder });
  const { answers, compacted } = JSON.parse(readFileSync(join(folder, 'earlier/answers.json'), 'utf8'));
  use('earlier/killed');
  const backend = join(folder, 'running/member/backend');
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=12m,mode=700', 'promises', backend]);
  cpSync(join(folder, 'earlier/killed/member/backend'), backend, { recursive: true });
  const member = await start(false);
  ctl('user add newcomer:hello');
  ctl('put /migrated yes');
  for (const name of ['migrating', 'separating']) record(name, Object.keys(answers), compacted);
  await end(member, 'SIGTERM', 'migrating');
  execFileSync('umount', [backend]);
}

/** The same member with free space again, killed when its migration has written the filler of 8 MiB to a table. */
async function makeSeparating() {
  use('migrating');
  const backend = join(folder, 'running/member/backend');
  const isFiller = (name) => name.endsWith('.ldb') && statSync(join(backend, name), { throwIfNoEntry: false })?.size > 8 << 20;
  const member = launch('etcd', flagsOfOne(false));
  // The filler lasts for milliseconds, so this does not sleep.
  for (const deadline = Date.now() + 60_000; !readdirSync(backend).some(isFiller); ) {
    if (Date.now() > deadline) throw new Error('the filler was not seen');
  }
  await end(member, 'SIGKILL', 'separating');
}

function isBackedUp() {
  const key = `--backup-encryption-key-file=${folder}/backup.key`;
  try {
    run('etcdutl', ['backup', 'restore', `file://${folder}/backup`, key, `--revision=${last}`, `--data-dir=${folder}/trial`]);
    return true;
  } catch {
    return false;
  }
}

if (hasBackup) {
  mkdirSync(join(folder, 'backup'));
  writeFileSync(join(folder, 'backup.key'), `${randomBytes(32).toString('hex')}\n`);
}
let member = await start();
for (let version = 1; version <= 6; version++) ctl(`put /history version-${version}`);
ctl('put /deleted-early x');
ctl('del /deleted-early');
ctl('put /kept-through-compaction old');
ctl('put /history version-7');
ctl('compaction --physical 11');
for (const name of ['a', 'b', 'c']) ctl(`put /range/${name} ${name}`);
ctl('put /ключ значение');
ctl('put /binary', Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)));
ctl('put /large', '0123456789'.repeat(600));
const [kept, revoked] = [1, 2].map(() => ctl('lease grant 1000000000').split(' ')[1]);
ctl(`put /leased yes --lease=${kept}`);
ctl(`put /revoked yes --lease=${revoked}`);
ctl(`lease revoke ${revoked}`);
ctl('txn', 'value("/range/a") = "a"\n\nput /txn/1 one\nput /txn/2 two\ndel /range/c\n\n\n');
if (hasWitness) await makeStandby();
ctl('del /range/ --prefix');
ctl('put /range/a again');
if (hasUsers) {
  for (const line of [
    ...['user add root:secret', 'user grant-role root root', 'user add reader:letmein'],
    ...['role add readers', 'role grant-permission readers read /range/ --prefix'],
    ...['user grant-role reader readers', 'auth enable'],
  ]) ctl(line);
  login = ['--user=root:secret'];
}
ctl('put /history version-8');

const last = JSON.parse(ctl('get /history -w json')).header.revision;
const questions = [
  ...Array.from({ length: last - 10 }, (_, index) => `get / --prefix --rev=${11 + index}`),
  ...['get / --prefix', 'lease list', `lease timetolive ${kept} --keys`],
  ...(hasUsers ? ['auth status', 'user list', 'user get reader', 'role list', 'role get readers'] : []),
];
const answers = ask(questions);
await end(member, 'SIGKILL', 'killed');
member = await start();
ctl(`snapshot save ${folder}/snapshot.db`);
if (hasMoves) writeFileSync(join(folder, 'export.jsonl'), run('kvorum', ['export', '--prefix', '/', `--endpoints=${url}`, ...login]));
while (hasBackup && !isBackedUp()) await setTimeout(500);
await end(member, 'SIGTERM', 'stopped');
if (hasWitness) await makePair();
if (hasMoves) await makeMoved();
const hasTimelineIds = existsSync(join(folder, 'stopped/member/timeline'));
/** Only cf445dfd yields to a restore. */
const yields = run('kvorum', ['version']).includes('kvorum 0.3.0') && hasTimelineIds;
if (yields) await makeYielded();
/** From data format 3 on. */
const isSplit = existsSync(join(folder, 'stopped/member/backend/metadata'));
if (isSplit) await makeCompacted('listed', 'compaction');
if (hasTimelineIds) {
  await makeCompacted('defragmented', 'compaction --physical', { defragments: true });
} else if (isSplit) {
  // Only 0a10b94b purges in a physical compaction, and migrates with a filler.
  await makeCompacted('purged', 'compaction --physical');
  await makeMigrating();
  await makeSeparating();
}

writeFileSync(join(folder, 'answers.json'), JSON.stringify({ login, compacted: 11, revision: last, answers }));
const parts = ['answers.json', 'killed', 'stopped', 'snapshot.db', ...(hasBackup ? ['backup', 'backup.key'] : [])];
if (hasWitness) parts.push('standby', 'pair');
if (hasMoves) parts.push('moved', 'export.jsonl');
if (yields) parts.push('yielded');
const states = hasTimelineIds ? ['defragmented'] : ['purged', 'migrating', 'separating'];
if (isSplit) parts.push(...['listed', ...states].flatMap((name) => [name, `${name}.json`]));
execFileSync('find', ['.', '-name', 'LOG*', '-delete'], { cwd: folder });
// The log is preallocated: zeros, which a sparse archive leaves out.
execFileSync('find', ['.', '-size', '+1M', '-exec', 'fallocate', '--dig-holes', '{}', ';'], { cwd: folder });
execFileSync('tar', ['--sparse', '--owner=0', '--group=0', '-czf', join(output, 'data.tar.gz'), ...parts], { cwd: folder });
rmSync(folder, { recursive: true });
