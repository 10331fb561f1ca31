import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { openStorage, readCatalog } from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Dice } from '../durability/support/dice.js';
import { EtcdClient } from '../support/etcd-client.js';
import { temporaryFolder } from '../support/folders.js';
import { type Member, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { seed } from '../support/seed.js';
import {
  assertAsKnown,
  assertOfTime,
  MAX_BEHIND_MS,
  type Write,
  writeUntilGone,
} from './known-writes.js';
import { startS3Server } from './s3-server.js';
import { etcdutlWith } from './saved.js';

const ROUNDS = process.env.KVORUM_TEST_LONG === '1' ? 50 : 1;
const NAMES = ['a', 'b', 'c'];
const URL = 's3://backups/cluster';
const dice = new Dice(seed);

const sleep = (durationMs: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, durationMs));

/** Ends the first follower, which writes the backup: another one has to go on, and so have clients. */
async function killWriter(
  members: readonly Member[],
  clients: readonly EtcdClient[],
): Promise<void> {
  const states = await Promise.all(
    clients.map((client) => client.call(Maintenance.methods.status, {})),
  );
  const ids = states.map(({ header, leader }) => {
    const id = header?.memberId ?? 0n;
    return id === leader ? undefined : id;
  });
  const [first] = ids.filter((id) => id !== undefined).sort((a, b) => (a < b ? -1 : 1));
  await members[ids.indexOf(first)]?.kill();
}

async function untilSaved({ clientPort }: Member): Promise<void> {
  for (;;) {
    const text = await (await fetch(`http://127.0.0.1:${clientPort}/metrics`)).text();
    const behind = /^kvorum_backup_behind_seconds (\S+)/m.exec(text)?.[1];
    if (Number(behind) * 1000 < MAX_BEHIND_MS) return;
    await sleep(200);
  }
}

/** When the whole store was saved for the first time in the newest history. */
async function firstSavedMs(environment: Readonly<Record<string, string>>): Promise<number> {
  const histories = await readCatalog(await openStorage(URL, environment), systemClock);
  return histories.at(-1)?.bases[0]?.unixMs ?? assert.fail('nothing was saved');
}

/** Writes for a random time and kills all members, one of them earlier. Returns when the last one ended. */
async function writeAndKill(
  members: readonly Member[],
  round: number,
  history: Write[],
): Promise<number> {
  const clients = members.map((member) => new EtcdClient(member.clientAddress));
  const writing = clients.map((client, writer) =>
    writeUntilGone(client, `${round}/${writer}`, history),
  );
  // The moments of both kills are random on purpose.
  await sleep(dice.between(6000, 12_000));
  // As long as the whole store is not saved once, all members say that the backup is behind.
  await Promise.any(members.map(untilSaved));
  await killWriter(members, clients);
  await sleep(dice.below(12_000));
  await Promise.all(members.map((member) => member.kill()));
  await Promise.all(writing);
  const endMs = Date.now();
  for (const client of clients) client.close();
  return endMs;
}

/** Three members that live, lose everything, and are restored. */
class Cluster {
  readonly #context: TestContext;
  readonly #folder: string;
  /** The members' peer ports, then their client ports: none may go to another while the members are gone. */
  readonly #ports: readonly number[];
  readonly #environment: Readonly<Record<string, string>>;

  constructor(context: TestContext, ports: readonly number[], environment: Record<string, string>) {
    this.#context = context;
    this.#folder = temporaryFolder(context);
    this.#ports = ports;
    this.#environment = environment;
  }

  start(): Promise<Member[]> {
    return Promise.all(
      NAMES.map((name, slot) =>
        startMember(this.#context, {
          ...{ name, dataFolder: join(this.#folder, name) },
          peerPort: this.#ports[slot] ?? 0,
          clientPort: this.#ports[NAMES.length + slot] ?? 0,
          environment: this.#environment,
          flags: [`--initial-cluster=${this.#members}`, `--backup-url=${URL}`],
        }),
      ),
    );
  }

  loseDisks(): void {
    for (const name of NAMES) rmSync(join(this.#folder, name), { recursive: true });
  }

  /** Restores all members to the newest moment; returns its revision. */
  async restore(): Promise<number> {
    let sameState: string[] = [];
    let revision = 0;
    for (const [slot, name] of NAMES.entries()) {
      const peerUrl = `http://127.0.0.1:${this.#ports[slot]}`;
      const member = [`--name=${name}`, `--initial-advertise-peer-urls=${peerUrl}`];
      const output = await this.#restoreTo(
        ...[name, ...sameState, ...member, `--initial-cluster=${this.#members}`],
      );
      sameState = /restore the other members with (.+)/.exec(output)?.[1]?.split(' ') ?? [];
      const restored = Number(/holds revision (\d+)/.exec(output)?.[1]);
      assert.ok(slot === 0 || restored === revision, 'the members are of one moment');
      revision = restored;
    }
    return revision;
  }

  /** Restores a time beside the cluster; returns its revision, and what the store held. */
  async lookBack(unixMs: number) {
    const output = await this.#restoreTo('past', `--at=${new Date(unixMs).toISOString()}`);
    const dataFolder = join(this.#folder, 'past');
    const member = await startMember(this.#context, { dataFolder });
    const client = new EtcdClient(member.clientAddress);
    const { kvs } = await client.range('');
    client.close();
    await member.kill();
    rmSync(dataFolder, { recursive: true });
    return { revision: Number(/holds revision (\d+)/.exec(output)?.[1]), kvs };
  }

  get #members(): string {
    return NAMES.map((name, slot) => `${name}=http://127.0.0.1:${this.#ports[slot]}`).join();
  }

  async #restoreTo(folder: string, ...flags: string[]): Promise<string> {
    const dataDir = `--data-dir=${join(this.#folder, folder)}`;
    const command = ['backup', 'restore', URL, dataDir, ...flags];
    const { exitCode, stdout, stderr } = await etcdutlWith(this.#environment, ...command);
    assert.equal(exitCode, 0, stderr);
    return stdout;
  }
}

test('three members are lost with their disks, and restored from a bucket', async (context) => {
  context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
  const environment = await startS3Server(context);
  if (environment === undefined) return;
  const cluster = new Cluster(context, await freePorts(2 * NAMES.length), environment);
  let history: Write[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const endMs = await writeAndKill(await cluster.start(), round, history);
    cluster.loseDisks();

    const revision = await cluster.restore();
    const lost = history.filter((write) => (write.revision ?? 0) > revision);
    const behindMs = Math.max(0, ...lost.map(({ atMs }) => endMs - atMs));
    context.diagnostic(`round ${round}: ${history.length} writes, ${behindMs} ms behind`);
    assert.ok(behindMs <= MAX_BEHIND_MS, `${behindMs} ms behind`);

    const savedMs = await firstSavedMs(environment);
    const unixMs = savedMs + (dice.below(1000) / 1000) * (endMs - savedMs - behindMs);
    const past = await cluster.lookBack(unixMs);
    assertAsKnown(past.kvs, history, past.revision);
    assertOfTime(history, past.revision, unixMs);
    history = history.filter((write) => (write.revision ?? 0) <= revision);
  }
  const [restored] = await cluster.start();
  const client = new EtcdClient(restored?.clientAddress ?? '');
  context.after(() => client.close());
  assertAsKnown((await client.range('')).kvs, history, Number.MAX_SAFE_INTEGER);
  assert.ok((await client.put('on', 'it goes')) > 1_000_000_000);
});
