import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster as ClusterService } from '../../src/proto/generated/etcdserverpb.js';
import { type CommandResult, RunningCommand, runCommand } from '../support/command.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { Cluster } from './support/cluster.js';

const ETCDCTL = join(repositoryRoot, 'bin', 'etcdctl');
const SETTING = /^(ETCD_\w+)="(.*)"$/gm;

test('a machine that is lost is replaced by one command', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const [first, , lost] = cluster.members;
  assert.ok(first !== undefined && lost !== undefined);
  await first.client.put('a', '1');
  await lost.kill();
  const [peerPort = 0] = await freePorts(1);
  const command = new RunningCommand(ETCDCTL, [
    `--endpoints=${first.clientAddress}`,
    'member',
    'replace',
    lost.name,
    `--peer-urls=http://127.0.0.1:${peerPort}`,
  ]);
  await command.waitForOutput('ETCD_INITIAL_CLUSTER_STATE="existing"', 60_000);
  const environment = Object.fromEntries(
    [...command.output.matchAll(SETTING)].map(([, name = '', value = '']) => [name, value]),
  );
  assert.equal(environment.ETCD_NAME, lost.name);
  // Waiting goes on when the member that is asked restarts.
  await first.kill();
  await command.waitForError('waiting for the cluster: context deadline exceeded');
  await first.start();
  const replacement = await startMember(context, {
    name: lost.name,
    peerPort,
    flags: [
      `--initial-cluster=${environment.ETCD_INITIAL_CLUSTER}`,
      '--initial-cluster-state=existing',
    ],
  });
  const { stdout, stderr, exitCode } = await command.end();
  assert.equal(exitCode, 0, stderr);
  assert.match(stdout, /promoted in cluster/);
  const { members } = await first.client.call(ClusterService.methods.memberList, {
    linearizable: true,
  });
  assert.deepEqual(members.map(({ name, isLearner }) => `${name} ${isLearner}`).sort(), [
    'm1 false',
    'm2 false',
    'm3 false',
  ]);
  assert.ok(replacement.isRunning);
});

for (const way of ['add --auto-promote', 'promote --wait']) {
  test(`member ${way} makes a learner a voter when it has started`, async (context) => {
    const cluster = await Cluster.start(context, { size: 1 });
    const [first = assert.fail()] = cluster.members;
    const [peerPort = 0] = await freePorts(1);
    const peerUrl = `http://127.0.0.1:${peerPort}`;
    const member = [`--endpoints=${first.clientAddress}`, '--command-timeout=60s', 'member'];
    const add = [...member, 'add', 'new', '--learner', `--peer-urls=${peerUrl}`];
    let command = new RunningCommand(
      ETCDCTL,
      way.startsWith('add') ? [...add, '--auto-promote'] : add,
    );
    await command.waitForOutput('ETCD_INITIAL_CLUSTER_STATE="existing"', 60_000);
    if (way.startsWith('promote')) {
      const { stdout } = await command.end();
      const [, id = ''] = /Member +(\w+) added/.exec(stdout) ?? [];
      command = new RunningCommand(ETCDCTL, [...member, 'promote', id, '--wait']);
    }
    const members = `${first.name}=${first.peerUrl},new=${peerUrl}`;
    const flags = [`--initial-cluster=${members}`, '--initial-cluster-state=existing'];
    await startMember(context, { name: 'new', peerPort, flags });
    const { stdout, stderr, exitCode } = await command.end();
    assert.equal(exitCode, 0, stderr);
    assert.match(stdout, /promoted in cluster/);
    const list = await first.client.call(ClusterService.methods.memberList, { linearizable: true });
    assert.deepEqual(
      list.members.map(({ isLearner }) => isLearner),
      [false, false],
    );
  });
}

test('nothing is removed for a new member that could not be added', async (context) => {
  const cluster = await Cluster.start(context, { size: 3 });
  const [first, second, third] = cluster.members;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  const replace = (asked: string, name: string, peerUrl: string): Promise<CommandResult> =>
    runCommand(ETCDCTL, [
      `--endpoints=${asked}`,
      'member',
      'replace',
      name,
      `--peer-urls=${peerUrl}`,
    ]);
  const [peerPort = 0, learnerPort = 0] = await freePorts(2);
  const peerUrl = `http://127.0.0.1:${peerPort}`;

  const alone = await replace(first.clientAddress, first.name, peerUrl);
  assert.match(alone.stderr, /only the member to be replaced responds/);
  const taken = await replace(first.clientAddress, third.name, second.peerUrl);
  assert.match(taken.stderr, /these peer URLs belong to member/);
  const learnerUrl = `http://127.0.0.1:${learnerPort}`;
  await cluster.reconfigure((client) =>
    client.call(ClusterService.methods.memberAdd, { peerUrls: [learnerUrl], isLearner: true }),
  );
  const beside = await replace(first.clientAddress, third.name, peerUrl);
  assert.match(beside.stderr, /is a learner/);
  const again = await replace(first.clientAddress, third.name, learnerUrl);
  assert.match(again.stderr, /is already added: continue with "member promote [0-9a-f]+ --wait"/);

  const { members } = await first.client.call(ClusterService.methods.memberList, {});
  assert.deepEqual(members.map(({ name }) => name).sort(), ['', 'm1', 'm2', 'm3']);
});

test('a learner that has lost its data is replaced at its URLs by a learner', async (context) => {
  const [first = assert.fail()] = (await Cluster.start(context, { size: 1 })).members;
  const [peerPort = 0] = await freePorts(1);
  const urls = `--peer-urls=http://127.0.0.1:${peerPort}`;
  const member = (...words: string[]) =>
    runCommand(ETCDCTL, [`--endpoints=${first.clientAddress}`, 'member', ...words]);
  const startAsPrinted = ({ stdout, stderr, exitCode }: CommandResult) => {
    assert.equal(exitCode, 0, stderr);
    const [name = '', members] = [...stdout.matchAll(SETTING)].map(([, , value]) => value);
    const flags = [`--initial-cluster=${members}`, '--initial-cluster-state=existing'];
    return startMember(context, { name, peerPort, flags });
  };
  // One that has never started has no name.
  const added = await member('add', 'far', '--learner', urls);
  const [, id = ''] = /Member +(\w+) added/.exec(added.stdout) ?? [];
  const lost = await startAsPrinted(await member('replace', id, urls));
  await lost.kill();
  const { stderr } = await member('replace', lost.name, urls);
  const [, advised = ''] = /lost its data, use "member ([^"]*)"/.exec(stderr) ?? [];
  await startAsPrinted(await member(...advised.split(' ')));
  const { members } = await first.client.call(ClusterService.methods.memberList, {});
  assert.deepEqual(
    members.filter(({ isLearner }) => isLearner).map(({ name }) => name),
    [id],
  );
});
