/**
 * Machines are lost under load, one after the other, disk and all, and `member replace` puts a new one in the place of
 * each. KVORUM_TEST_LONG=1: thirty times.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { RunningCommand } from '../support/command.js';
import { Dice } from '../support/dice.js';
import { removeDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { seed } from '../support/seed.js';
import { sized } from '../support/size.js';

const ROUNDS = sized({ quick: 1, full: 2, long: 30 });
const ETCDCTL = join(repositoryRoot, 'bin', 'etcdctl');
const WRITERS = 4;
const dice = new Dice(seed);
const CALL_TIMEOUT_MS = 3000;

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

/** Counts up in a key of its own, through whichever member answers, and knows the last number acknowledged. */
class Writer {
  acknowledged = 0;
  readonly key: string;
  readonly #members: readonly Member[];
  #next = 0;

  constructor(key: string, members: readonly Member[]) {
    this.key = key;
    this.#members = members;
  }

  async writeUntil(isOver: () => boolean): Promise<void> {
    for (let number = 1; !isOver(); number++) {
      const member = this.#members[this.#next % this.#members.length];
      assert.ok(member !== undefined);
      const client = new EtcdClient(member.clientAddress);
      try {
        for (; !isOver(); number++) {
          await client.put(this.key, String(number), { timeoutMs: CALL_TIMEOUT_MS });
          this.acknowledged = number;
        }
      } catch {
        this.#next++;
        await delay(20);
      } finally {
        client.close();
      }
    }
  }
}

/** The one command, and a member started with what it prints. */
async function replace(context: TestContext, lost: Member, asked: Member): Promise<Member> {
  const [peerPort = 0] = await freePorts(1);
  const command = new RunningCommand(ETCDCTL, [
    ...[`--endpoints=${asked.clientAddress}`, 'member', 'replace'],
    ...[lost.name, `--peer-urls=http://127.0.0.1:${peerPort}`],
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
  const members = await startThree(context);
  let isOver = false;
  const writers = Array.from({ length: WRITERS }, (_, index) => new Writer(`w${index}`, members));
  const writing = writers.map((writer) => writer.writeUntil(() => isOver));
  for (let round = 0; round < ROUNDS; round++) {
    await delay(dice.below(1000));
    const place = dice.below(members.length);
    const [lost, asked] = [members[place], members[(place + 1) % members.length]];
    assert.ok(lost !== undefined && asked !== undefined);
    await lost.kill();
    removeDirectory(lost.dataDirectory);
    members[place] = await replace(context, lost, asked);
  }
  isOver = true;
  await Promise.all(writing);

  const hashes = new Set<number>();
  for (const { clientAddress } of members) {
    const client = new EtcdClient(clientAddress);
    for (const { key, acknowledged } of writers) {
      const found = Number((await client.get(key))?.value.toString());
      assert.ok(found >= acknowledged, `${key} is ${found}, acknowledged was ${acknowledged}`);
      assert.ok(acknowledged > ROUNDS);
    }
    hashes.add((await client.call(Maintenance.methods.hashKv, {})).hash);
    client.close();
  }
  assert.equal(hashes.size, 1);
});
