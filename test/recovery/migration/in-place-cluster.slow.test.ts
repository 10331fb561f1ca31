/**
 * A cluster of three etcds becomes one of this member's kind and one of etcds again: one after the other is stopped, and
 * the other program starts on its data. Clients notice nothing but restarts: a member that ends sends them elsewhere,
 * and what a follower has just passed on to an etcd that leads and ends is answered after seven seconds only, as always.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import {
  DowngradeRequest_DowngradeAction,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import { returnToEtcd } from '../../../src/recovery/migration/index.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { Dice } from '../../support/dice.js';
import { temporaryDirectory } from '../../support/directories.js';
import type { EtcdClient } from '../../support/etcd-client.js';
import type { GrpcError } from '../../support/grpc.js';
import { freePlace, initialClusterFlag, Machine } from '../../support/machine.js';
import { etcdVersion, type Program, serverUnderTest } from '../../support/programs.js';
import { seed } from '../../support/seed.js';
import { UNLESS_FULL } from '../../support/size.js';
import { PATIENCE_MS } from '../../support/wait.js';
import { Checker } from '../../support/workload/checker.js';
import { KEYS } from '../../support/workload/mix.js';
import { type Target, Workload } from '../../support/workload/workload.js';
import { clientOf, etcdReleases } from './support.js';

const NAMES = ['m1', 'm2', 'm3'];
/** So many that some are waiting for a member whenever it is stopped. */
const WRITERS = 9;
/** A request waits for the server's own timeout. A client outlives its run, so its serializable reads may go back. */
const LOAD = { workers: WRITERS, timeoutMs: PATIENCE_MS, mix: { ...KEYS, serializableGet: 0 } };

/** What is said of a server that ends, and of one that has just begun: the same request goes elsewhere. */
const UNAVAILABLE = 14;

/**
 * What grpc-js reports if a connection is reset after a GOAWAY. etcd 3.4 now and then ends so, because it closes
 * connections with unread requests. From kvorum, this is a fault.
 */
const RESET_AFTER_GOAWAY = 'Received RST_STREAM with code 0 (Call ended without gRPC status)';

/** Releases that start in a cluster of this one, perhaps after a downgrade. */
const WITHIN_REACH = ['3.6', '3.7', '3.8'];

/** A member from its start to its end. Clients write to it also while it stops and starts. */
class Run implements Target {
  readonly life: string;
  readonly client: EtcdClient;
  isToldToStop = false;
  readonly #isEtcd: boolean;

  constructor(name: string, client: EtcdClient, program: Program) {
    this.life = `${name} (${program.label})`;
    this.client = client;
    this.#isEtcd = program.label !== serverUnderTest().label;
  }

  /** Whether an error says only that the member has ended or just begun. */
  mayFailWith({ code, details }: GrpcError): boolean {
    return (
      code === UNAVAILABLE || (this.#isEtcd && this.isToldToStop && details === RESET_AFTER_GOAWAY)
    );
  }
}

/** A client whose member was away refuses all calls until it tries to connect again, a second later. */
async function allConnected(clients: readonly EtcdClient[]): Promise<void> {
  for (const client of clients) {
    const isAnswered = (): Promise<boolean> =>
      client.get('hashed').then(
        () => true,
        () => false,
      );
    while (!(await isAnswered())) await delay(50);
  }
}

async function hashesOf(clients: readonly EtcdClient[]): Promise<Set<string>> {
  await allConnected(clients);
  const [first] = clients;
  const revision = BigInt((await first?.put('hashed', 'now')) ?? 0);
  const hashes = new Set<string>();
  for (const client of clients) {
    // A linearizable read waits until the member has that revision.
    await client.get('hashed');
    const answer = await client.call(Maintenance.methods.hashKv, { revision });
    hashes.add(`${answer.hash} since ${answer.compactRevision}`);
  }
  return hashes;
}

/** Three members, and clients that write all the time. */
class WrittenCluster {
  readonly clients: readonly EtcdClient[];
  readonly #test: TestContext;
  readonly #machines: readonly Machine[];
  readonly #runs: Run[];
  readonly #flags: readonly string[];
  readonly #workload: Workload;

  private constructor(test: TestContext, machines: Machine[], program: Program, flags: string[]) {
    this.#test = test;
    this.#machines = machines;
    this.#flags = flags;
    this.#runs = machines.map(
      ({ name, clientAddress }) => new Run(name, clientOf(test, clientAddress), program),
    );
    this.clients = this.#runs.map(({ client }) => client);
    this.#workload = new Workload({ voters: this.#runs }, new Dice(seed), LOAD).start();
    test.after(() => this.#workload.stop());
  }

  static async start(
    test: TestContext,
    program: Program,
    ...more: string[]
  ): Promise<WrittenCluster> {
    const directory = temporaryDirectory(test);
    const machines: Machine[] = [];
    for (const name of NAMES)
      machines.push(new Machine(await freePlace(name, join(directory, name))));
    const flags = [initialClusterFlag(machines), ...more];
    test.after(() => Promise.all(machines.map((machine) => machine.kill())));
    await Promise.all(machines.map((machine) => machine.run({ program, flags })));
    return new WrittenCluster(test, machines, program, flags);
  }

  /** Stops one member after the other, and starts another program on its directory, or on the one that `prepare` makes. */
  async change(
    next: Program,
    prepare = async (dataDirectory: string): Promise<string> => dataDirectory,
  ): Promise<void> {
    const before = this.#workload.operations.length;
    for (const [at, machine] of this.#machines.entries()) {
      const old = this.#runs[at];
      assert.ok(old !== undefined);
      old.isToldToStop = true;
      await machine.stop();
      const dataDirectory = await prepare(machine.dataDirectory);
      this.#runs[at] = new Run(machine.name, old.client, next);
      await machine.run({ program: next, dataDirectory, flags: this.#flags });
      await this.#workload.progress(6 * WRITERS);
      assert.equal((await hashesOf(this.clients)).size, 1);
    }
    const answered = this.#workload.operations.slice(before).filter(({ answer }) => answer);
    const latencies = answered.map(({ calledAtMs, returnedAtMs }) => returnedAtMs - calledAtMs);
    const longestMs = Math.round(latencies.reduce((a, b) => Math.max(a, b)));
    this.#test.diagnostic(`to ${next.label}: the slowest request took ${longestMs} ms`);
  }

  /** What was answered is there, and no client was told of anything but members that ended. */
  async check(): Promise<void> {
    await this.#workload.stop();
    await new Checker(this.#workload, new Dice(seed), { isShared: true }).verify(this.#runs);
  }
}

/** Takes a cluster of this release down to that of an etcd; a later one starts in it as it is. */
async function goDown(client: EtcdClient, target: string): Promise<void> {
  const { version } = await client.call(Maintenance.methods.status, {});
  if (Number(target.split('.')[1]) >= Number(version.split('.')[1])) return;
  const action = DowngradeRequest_DowngradeAction.ENABLE;
  const isAt = async (wanted: string): Promise<boolean> => {
    const { storageVersion } = await client.call(Maintenance.methods.status, {});
    return storageVersion.startsWith(wanted);
  };
  // Refused until the cluster has its version.
  while (!(await isAt(version.split('.', 2).join('.'))));
  await client.call(Maintenance.methods.downgrade, { action, version: target });
  while (!(await isAt(target)));
}

async function convert(dataDir: string): Promise<string> {
  const outputDir = `${dataDir}-for-etcd`;
  const options = { dataDir, walDir: '', outputDir, targetVersion: undefined };
  await returnToEtcd(options, { disk: nodeDisk, clock: systemClock, logger: silentLogger });
  return outputDir;
}

for (const { name, program, skip } of etcdReleases()) {
  describe(`three members of ${name}`, { skip }, () => {
    it('change in place, there and back, under clients that write', async (test) => {
      if (program === undefined) return;
      // For so many writes, the cluster keeps its version.
      const cluster = await WrittenCluster.start(test, program, '--snapshot-count=10000000');
      await cluster.change(serverUnderTest());
      await cluster.change(program, convert);
      await cluster.check();
    });

    it('take over from a cluster that has truncated its WAL', {
      skip: UNLESS_FULL,
    }, async (test) => {
      if (program === undefined) return;
      const version = etcdVersion(program).split('.', 2).join('.');
      if (!WITHIN_REACH.includes(version)) {
        test.skip(
          `a cluster goes down by one version, to 3.6 (KVORUM_ETCD_RELEASE), not to ${version}`,
        );
        return;
      }
      const cluster = await WrittenCluster.start(test, serverUnderTest(), '--snapshot-count=100');
      const [client] = cluster.clients;
      if (client !== undefined) await goDown(client, version);
      await cluster.change(program, convert);
      await cluster.check();
    });
  });
}
