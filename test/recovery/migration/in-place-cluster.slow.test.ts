/**
 * A cluster of three etcds becomes one of this member's kind and one of etcds again: one after the other is stopped, and
 * the other program starts on its directory. Clients notice nothing but restarts: a member that ends sends them elsewhere,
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
import { temporaryDirectory } from '../../support/directories.js';
import type { EtcdClient } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { Member, type MemberOptions } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { etcdVersion, type Program, serverUnderTest } from '../../support/programs.js';
import { UNLESS_FULL } from '../../support/size.js';
import { until } from '../../support/wait.js';
import { clientOf, etcdReleases } from './support.js';

const NAMES = ['m1', 'm2', 'm3'];

/** What is said of a server that ends, and of one that has just begun: the same request goes elsewhere. */
const UNAVAILABLE = 14;

/**
 * What grpc-js reports if a connection is reset after a GOAWAY. etcd 3.4 now and then ends so, because it closes
 * connections with unread requests. From kvorum, this is a fault.
 */
const RESET_AFTER_GOAWAY = 'Received RST_STREAM with code 0 (Call ended without gRPC status)';

/** Releases that start in a cluster of this one, perhaps after a downgrade. */
const WITHIN_REACH = ['3.6', '3.7', '3.8'];

type Place = Required<Pick<MemberOptions, 'name' | 'dataDirectory' | 'clientPort' | 'peerPort'>>;

async function placesIn(directory: string): Promise<Place[]> {
  const ports = await freePorts(2 * NAMES.length);
  return NAMES.map((name, at) => ({
    ...{ name, dataDirectory: join(directory, name) },
    ...{ clientPort: ports[2 * at] ?? 0, peerPort: ports[2 * at + 1] ?? 0 },
  }));
}

/** A member from its start to its end. */
interface Run {
  readonly member: Member;
  readonly program: Program;
  isToldToStop: boolean;
}

function runOf(place: Place, program: Program, flags: readonly string[]): Run {
  return { member: new Member({ ...place, program, flags }), program, isToldToStop: false };
}

/** Whether an error says only that the member has ended or just begun. */
function isRestart(error: GrpcError, run: Run | undefined): boolean {
  const isStoppedEtcd = run?.isToldToStop === true && run.program.label !== serverUnderTest().label;
  return error.code === UNAVAILABLE || (isStoppedEtcd && error.details === RESET_AFTER_GOAWAY);
}

/** Puts one number after the other, at whichever member answers, until it is told to end. */
class Writer {
  readonly refusals = new Set<string>();
  #longestGapMs = 0;
  written = 0;
  readonly #clients: readonly EtcdClient[];
  readonly #runs: readonly Run[];
  readonly #key: string;
  #isEnding = false;
  readonly #ended: Promise<void>;

  constructor(clients: readonly EtcdClient[], runs: readonly Run[], key: string) {
    this.#clients = clients;
    this.#runs = runs;
    this.#key = key;
    this.#ended = this.#write();
  }

  /** The longest time between two answers since the last call. */
  takeLongestGapMs(): number {
    const longest = this.#longestGapMs;
    this.#longestGapMs = 0;
    return longest;
  }

  end(): Promise<void> {
    this.#isEnding = true;
    return this.#ended;
  }

  async #write(): Promise<void> {
    let answeredMs = performance.now();
    for (let at = 0; !this.#isEnding; ) {
      const run = this.#runs[at % this.#runs.length];
      try {
        const client = this.#clients[at % this.#clients.length];
        await client?.put(this.#key, `${this.written + 1}`);
        this.written++;
        this.#longestGapMs = Math.max(this.#longestGapMs, performance.now() - answeredMs);
        answeredMs = performance.now();
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        if (!isRestart(error, run)) this.refusals.add(`${run?.program.label}: ${error.message}`);
        at++;
      }
    }
  }
}

/** Every event of a key, through the ends of members. */
async function valuesSince(client: EtcdClient, key: string, revision: number): Promise<number[]> {
  const stored = await client.get(key);
  const watch = client.watch({ key: Buffer.from(key), startRevision: revision });
  await watch.waitFor('last event', ({ events }) => {
    return events.at(-1)?.kv?.modRevision === stored?.modRevision;
  });
  watch.cancel();
  return watch.events.map(({ kv }) => Number(kv?.value.toString()));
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
  readonly #places: Place[];
  readonly #runs: Run[];
  readonly #flags: readonly string[];
  readonly #writers: readonly (readonly [key: string, writer: Writer])[];

  private constructor(test: TestContext, places: Place[], runs: Run[], flags: string[]) {
    this.#test = test;
    this.#places = places;
    this.#runs = runs;
    this.#flags = flags;
    this.clients = runs.map(({ member }) => clientOf(test, member.clientAddress));
    this.#writers = ['a', 'b', 'c'].map((key) => [key, new Writer(this.clients, runs, key)]);
    test.after(() => Promise.all(this.#writers.map(([, writer]) => writer.end())));
  }

  static async start(
    test: TestContext,
    program: Program,
    ...more: string[]
  ): Promise<WrittenCluster> {
    const places = await placesIn(temporaryDirectory(test));
    const cluster = places.map((place) => `${place.name}=http://127.0.0.1:${place.peerPort}`);
    const flags = [`--initial-cluster=${cluster}`, ...more];
    const runs = places.map((place) => runOf(place, program, flags));
    test.after(async () => {
      for (const { member } of runs) await member.kill();
    });
    await Promise.all(runs.map(({ member }) => member.start()));
    return new WrittenCluster(test, places, runs, flags);
  }

  /** Stops one member after the other, and starts another program on its directory, or on the one that `prepare` makes. */
  async change(
    next: Program,
    prepare = async (dataDirectory: string): Promise<string> => dataDirectory,
  ): Promise<void> {
    for (const [at, place] of this.#places.entries()) {
      const old = this.#runs[at];
      assert.ok(old !== undefined);
      old.isToldToStop = true;
      await old.member.stop();
      const dataDirectory = await prepare(place.dataDirectory);
      const run = runOf({ ...place, dataDirectory }, next, this.#flags);
      this.#runs[at] = run;
      await run.member.start();
      const before = this.#writers.map(([, { written }]) => written);
      await until(() =>
        this.#writers.every(([, { written }], index) => written > (before[index] ?? 0) + 5),
      );
      assert.equal((await hashesOf(this.clients)).size, 1);
    }
    const gapMs = Math.max(...this.#writers.map(([, writer]) => writer.takeLongestGapMs()));
    this.#test.diagnostic(`to ${next.label}: the longest silence was ${Math.round(gapMs)} ms`);
  }

  /** What was answered is there, and no client was told of anything but members that ended. */
  async check(): Promise<void> {
    const [client] = this.clients;
    for (const [key, writer] of this.#writers) {
      await writer.end();
      assert.deepEqual([...writer.refusals], []);
      // One that was not answered may have been written all the same, and is written again.
      const values = new Set(client && (await valuesSince(client, key, 1)));
      const expected = Array.from({ length: writer.written }, (_, count) => count + 1);
      assert.equal([...values].slice(0, writer.written).join(), expected.join());
    }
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

for (const { name, program, skip } of etcdReleases()) {
  describe(`three members of ${name}`, { skip }, () => {
    it('change in place, there and back, under clients that write', async (test) => {
      if (program === undefined) return;
      const cluster = await WrittenCluster.start(test, program);
      await cluster.change(serverUnderTest());
      await cluster.change(program);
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
      await cluster.change(program, async (dataDir) => {
        const outputDir = `${dataDir}-for-etcd`;
        const options = { dataDir, walDir: '', outputDir, targetVersion: undefined };
        await returnToEtcd(options, { disk: nodeDisk, clock: systemClock, logger: silentLogger });
        return outputDir;
      });
      await cluster.check();
    });
  });
}
