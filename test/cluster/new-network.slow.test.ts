/** Three machines and their switch are network namespaces, which need no root and end with the test. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { RunningCommand, runCommand } from '../support/command.js';
import { temporaryFolder } from '../support/folders.js';
import { repositoryRoot } from '../support/repository.js';

const OWN_NETWORK = ['--map-root-user', '--net'];
const BRIDGE = 'ip link add lan type bridge';
const isPermitted = spawnSync('unshare', [...OWN_NETWORK, 'sh', '-c', BRIDGE]).status === 0;
const STAY = ['sh', '-c', 'ip link set lo up && echo up && exec cat'];
const NUMBERS = [1, 2, 3];
const [OLD, NEW] = ['192.0.2', '198.51.100'];

const node = (path: string): string[] => [process.execPath, join(repositoryRoot, path)];
const within = ({ pid }: RunningCommand): string[] => [
  `--target=${pid}`,
  '--user',
  '--preserve-credentials',
  '--net',
];
const listOf = (net: string): string => NUMBERS.map((n) => `m${n}=http://${net}.${n}:2380`).join();

function launch(t: TestContext, command: string, words: string[]): RunningCommand {
  const running = new RunningCommand(command, words);
  t.after(() => running.signal('SIGKILL'));
  return running;
}

async function run(place: RunningCommand, ...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runCommand('nsenter', [...within(place), ...words]);
  assert.equal(exitCode, 0, stderr);
  return stdout;
}

test('three machines are killed under load, get new addresses, and have every acknowledged write', {
  skip: isPermitted ? false : 'this user may not make network namespaces',
}, async (t) => {
  const folder = temporaryFolder(t);
  const lan = launch(t, 'unshare', [...OWN_NETWORK, ...STAY]);
  await lan.waitForOutput('up');
  await run(lan, 'sh', '-c', BRIDGE);
  const machines = NUMBERS.map((n) => ({
    n,
    place: launch(t, 'nsenter', [...within(lan), 'unshare', '--net', ...STAY]),
  }));
  for (const { n, place } of machines) {
    await place.waitForOutput('up');
    await run(
      lan,
      'sh',
      '-c',
      `ip link add port${n} up master lan type veth peer name lan netns ${place.pid}`,
    );
  }
  const boot = async (net: string, ...flags: string[]): Promise<RunningCommand[]> => {
    for (const { n, place } of [...machines, { n: 254, place: lan }]) {
      await run(
        place,
        'sh',
        '-ec',
        `ip addr flush dev lan; ip addr add ${net}.${n}/24 dev lan; ip link set lan up`,
      );
    }
    const members = machines.map(({ n, place }) =>
      launch(t, 'nsenter', [
        ...[...within(place), ...node('bin/etcd'), `--name=m${n}`, `--data-dir=${folder}/m${n}`],
        ...['listen', 'advertise'].map((use) => `--${use}-client-urls=http://${net}.${n}:2379`),
        ...['listen', 'initial-advertise'].map(
          (use) => `--${use}-peer-urls=http://${net}.${n}:2380`,
        ),
        ...[`--initial-cluster=${listOf(OLD)}`, ...flags],
      ]),
    );
    for (const member of members) await member.waitForError('ready to serve client requests');
    return members;
  };
  const kill = async (members: readonly RunningCommand[]): Promise<void> => {
    for (const member of members) member.signal('SIGKILL');
    for (const member of members) await member.end();
  };
  const etcdctl = (host: string, line: string): Promise<string> =>
    run(lan, ...node('bin/etcdctl'), `--endpoints=${host}:2379`, ...line.split(' '));

  const before = await boot(OLD);
  const listed = await etcdctl(`${OLD}.1`, 'member list');
  const urls = NUMBERS.map((n) => `http://${OLD}.${n}:2379`);
  const load = launch(t, 'nsenter', [
    ...within(lan),
    ...node('dist/test/cluster/support/put-loop.js'),
    ...urls,
  ]);
  await load.waitForOutput('key-2-100\n');
  await kill(before);
  const acknowledged = (await load.end()).stdout.trim().split('\n');

  for (const flags of [[`--new-addresses=${listOf(NEW)}`], []]) {
    const members = await boot(NEW, ...flags);
    assert.equal(await etcdctl(`${NEW}.1`, 'member list'), listed.replaceAll(OLD, NEW));
    await etcdctl(`${NEW}.2`, 'put after 1');
    for (const n of NUMBERS) {
      const found = new Set(
        (await etcdctl(`${NEW}.${n}`, 'get --prefix key- --print-value-only')).split('\n'),
      );
      assert.deepEqual(
        acknowledged.filter((key) => !found.has(key)),
        [],
      );
    }
    await kill(members);
  }
});
