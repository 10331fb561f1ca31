import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Dice } from '../support/dice.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { seed } from '../support/seed.js';
import { isLong, sized } from '../support/size.js';
import {
  assertAsKnown,
  assertOfTime,
  untilNextSaved,
  type Write,
  writeUntilGone,
} from './known-writes.js';
import { startS3Server } from './s3-server.js';
import { etcdutlWith } from './saved.js';

const ROUNDS = isLong ? 50 : 1;
const LONGEST_LIFE_MS = sized({ quick: 1000, full: 10_000 });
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

/** Writes for a random time and kills all members, one of them earlier. Returns a time that is saved. */
async function writeAndKill(
  members: readonly Member[],
  round: number,
  history: Write[],
  environment: Record<string, string>,
): Promise<number> {
  const clients = members.map((member) => new EtcdClient(member.clientAddress));
  const writing = clients.map((client, writer) =>
    writeUntilGone(client, `${round}/${writer}`, history),
  );
  const firstSavedMs = await untilNextSaved(URL, history, environment);
  // The moments of both kills are random on purpose.
  await sleep(dice.below(LONGEST_LIFE_MS));
  await killWriter(members, clients);
  const unixMs = dice.between(firstSavedMs, Date.now());
  await untilNextSaved(URL, history, environment);
  await sleep(dice.below(LONGEST_LIFE_MS));
  await Promise.all(members.map((member) => member.kill()));
  await Promise.all(writing);
  for (const client of clients) client.close();
  return unixMs;
}

/** Three members that live, lose everything, and are restored. */
class Cluster {
  readonly #context: TestContext;
  readonly #directory: string;
  /** The members' peer ports, then their client ports: none may go to another while the members are gone. */
  readonly #ports: readonly number[];
  readonly #environment: Readonly<Record<string, string>>;

  constructor(context: TestContext, ports: readonly number[], environment: Record<string, string>) {
    this.#context = context;
    this.#directory = temporaryDirectory(context);
    this.#ports = ports;
    this.#environment = environment;
  }

  start(): Promise<Member[]> {
    return Promise.all(
      NAMES.map((name, slot) =>
        startMember(this.#context, {
          name,
          dataDirectory: join(this.#directory, name),
          peerPort: this.#ports[slot] ?? 0,
          clientPort: this.#ports[NAMES.length + slot] ?? 0,
          environment: this.#environment,
          flags: [`--initial-cluster=${this.#members}`, `--backup-url=${URL}`],
        }),
      ),
    );
  }

  loseDisks(): void {
    for (const name of NAMES) rmSync(join(this.#directory, name), { recursive: true });
  }

  /** Restores all members to the newest moment; returns its revision. */
  async restore(): Promise<number> {
    let sameState: string[] = [];
    let revision = 0;
    for (const [slot, name] of NAMES.entries()) {
      const peerUrl = `http://127.0.0.1:${this.#ports[slot]}`;
      const member = [`--name=${name}`, `--initial-advertise-peer-urls=${peerUrl}`];
      const output = await this.#restoreTo(
        name,
        ...sameState,
        ...member,
        `--initial-cluster=${this.#members}`,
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
    const dataDirectory = join(this.#directory, 'past');
    const member = await startMember(this.#context, { dataDirectory });
    const client = new EtcdClient(member.clientAddress);
    const { kvs } = await client.range('');
    client.close();
    await member.kill();
    rmSync(dataDirectory, { recursive: true });
    return { revision: Number(/holds revision (\d+)/.exec(output)?.[1]), kvs };
  }

  get #members(): string {
    return NAMES.map((name, slot) => `${name}=http://127.0.0.1:${this.#ports[slot]}`).join();
  }

  async #restoreTo(directory: string, ...flags: string[]): Promise<string> {
    const dataDir = `--data-dir=${join(this.#directory, directory)}`;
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
    const unixMs = await writeAndKill(await cluster.start(), round, history, environment);
    cluster.loseDisks();

    const revision = await cluster.restore();
    assertOfTime(history, revision, Date.now());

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
