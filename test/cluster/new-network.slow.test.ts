import assert from 'node:assert/strict';
import { join } from 'node:path';
import test from 'node:test';
import type { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { LanMachine, UNLESS_NAMESPACES } from '../support/lan.js';
import { repositoryRoot } from '../support/repository.js';

const NUMBERS = [1, 2, 3];
const [OLD, NEW] = ['192.0.2', '198.51.100'];

const node = (path: string): string[] => [process.execPath, join(repositoryRoot, path)];
const listOf = (net: string): string => NUMBERS.map((n) => `m${n}=http://${net}.${n}:2380`).join();

test('three machines are killed under load, get new addresses, and have every acknowledged write', {
  skip: UNLESS_NAMESPACES,
}, async (t) => {
  const directory = temporaryDirectory(t);
  const lan = await LanMachine.createSwitch(t);
  const machines = await Promise.all(
    NUMBERS.map(async (n) => ({ n, place: await lan.addMachine() })),
  );
  const boot = async (net: string, ...flags: string[]): Promise<RunningCommand[]> => {
    for (const { n, place } of [...machines, { n: 254, place: lan }]) {
      await place.setAddress(`${net}.${n}`);
    }
    const members = machines.map(({ n, place }) =>
      place.launch(
        ...node('bin/etcd'),
        `--name=m${n}`,
        `--data-dir=${directory}/m${n}`,
        ...['listen', 'advertise'].map((use) => `--${use}-client-urls=http://${net}.${n}:2379`),
        ...['listen', 'initial-advertise'].map(
          (use) => `--${use}-peer-urls=http://${net}.${n}:2380`,
        ),
        `--initial-cluster=${listOf(OLD)}`,
        ...flags,
      ),
    );
    for (const member of members) await member.waitForError('ready to serve client requests');
    return members;
  };
  const kill = async (members: readonly RunningCommand[]): Promise<void> => {
    for (const member of members) member.signal('SIGKILL');
    for (const member of members) await member.end();
  };
  const etcdctl = (host: string, line: string): Promise<string> =>
    lan.run(...node('bin/etcdctl'), `--endpoints=${host}:2379`, ...line.split(' '));

  const before = await boot(OLD);
  const listed = await etcdctl(`${OLD}.1`, 'member list');
  const urls = NUMBERS.map((n) => `http://${OLD}.${n}:2379`);
  const load = lan.launch(...node('dist/test/cluster/support/put-loop.js'), ...urls);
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
