/**
 * Machines are lost under load, one after the other, disk and all, and `member replace` puts a new one in the place of
 * each. KVORUM_TEST_LONG=1: thirty times.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { RunningCommand } from '../support/command.js';
import { Dice } from '../support/dice.js';
import { removeDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { seed } from '../support/seed.js';
import { sized } from '../support/size.js';
import { Checker } from '../support/workload/checker.js';
import { Workload } from '../support/workload/workload.js';

const ROUNDS = sized({ quick: 1, full: 2, long: 30 });
const ETCDCTL = join(repositoryRoot, 'bin', 'etcdctl');
const WRITERS = 4;
const dice = new Dice(seed);

async function startThree(context: TestContext): Promise<Member[]> {
  const ports = await freePorts(3);
  const initial = ports.map((port, index) => `m${index}=http://127.0.0.1:${port}`).join(',');
  return Promise.all(
    ports.map((peerPort, index) =>
      startMember(context, {
        name: `m${index}`,
        peerPort,
        flags: [`--initial-cluster=${initial}`],
      }),
    ),
  );
}

/** Writers go on trying a member that is lost, until its successor serves. */
function voterOf(context: TestContext, member: Member) {
  const client = new EtcdClient(member.clientAddress);
  context.after(() => client.close());
  return { member, client, life: member.clientAddress };
}

/** The one command, and a member started with what it prints. */
async function replace(context: TestContext, lost: Member, asked: Member): Promise<Member> {
  const [peerPort = 0] = await freePorts(1);
  const command = new RunningCommand(ETCDCTL, [
    `--endpoints=${asked.clientAddress}`,
    'member',
    'replace',
    lost.name,
    `--peer-urls=http://127.0.0.1:${peerPort}`,
  ]);
  context.after(() => command.signal('SIGKILL'));
  await command.waitForOutput('ETCD_INITIAL_CLUSTER_STATE="existing"', 60_000);
  const initial = /^ETCD_INITIAL_CLUSTER="(.*)"$/m.exec(command.output)?.[1] ?? '';
  const flags = [`--initial-cluster=${initial}`, '--initial-cluster-state=existing'];
  const member = await startMember(context, { name: lost.name, peerPort, flags });
  const { exitCode, stderr } = await command.end();
  assert.equal(exitCode, 0, stderr);
  return member;
}

test(`${ROUNDS} machines are lost under load and replaced, and no write with them`, async (context) => {
  context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
  const voters = (await startThree(context)).map((member) => voterOf(context, member));
  // The writers have dice of their own, because the number of their throws depends on timing.
  const workload = new Workload({ voters }, new Dice(seed + 1), { workers: WRITERS }).start();
  context.after(() => workload.stop());
  for (let round = 0; round < ROUNDS; round++) {
    await delay(dice.below(1000));
    const place = dice.below(voters.length);
    const [lost, asked] = [voters[place]?.member, voters[(place + 1) % voters.length]?.member];
    assert.ok(lost !== undefined && asked !== undefined);
    await lost.kill();
    removeDirectory(lost.dataDirectory);
    voters[place] = voterOf(context, await replace(context, lost, asked));
    await workload.progress(10 * WRITERS);
  }
  await workload.stop();
  await new Checker(workload, dice).verify(voters);
});
