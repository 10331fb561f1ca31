import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { Cluster, Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../../support/cleanup.js';
import { Dice } from '../../support/dice.js';
import { temporaryDirectory } from '../../support/directories.js';
import { GrpcError } from '../../support/grpc.js';
import { freePlace, initialClusterFlag } from '../../support/machine.js';
import { seed } from '../../support/seed.js';
import { waitUntil } from '../../support/wait.js';
import { Checker } from '../../support/workload/checker.js';
import { KEYS } from '../../support/workload/mix.js';
import { Workload } from '../../support/workload/workload.js';
import { type Loss, LostLeaders } from '../interop/lost-leaders.js';
import { peerHash } from '../interop/peer-hash.js';
import { type Findings, getJson, orNothing, type Timeline, UpgradedMachine } from './machine.js';
import { CURRENT, type Release } from './releases.js';

/** The machines do not name their runs, and serializable reads may go back from one to the next. */
const LOAD = { workers: 3, mix: { ...KEYS, serializableGet: 0 } };
/** Writes after the snapshot, which a restore must undo. So many that the old Raft log stays the longer one. */
const ACCIDENT = { prefix: 'accident/', writes: 300 };
/** A member without a leader campaigns several times in this time. */
const CAMPAIGNS_MS = 6000;

/** Three machines under writers, and the steps of an operator. */
export class Deployment {
  readonly voters: readonly [UpgradedMachine, UpgradedMachine, UpgradedMachine];
  readonly #test: TestContext;
  readonly #directory: string;
  readonly #workload: Workload;
  readonly #checker: Checker;
  readonly #lostLeaders: LostLeaders<UpgradedMachine>;

  private constructor(t: TestContext, directory: string, machines: Deployment['voters']) {
    this.voters = machines;
    this.#test = t;
    this.#directory = directory;
    const serving = {
      get voters() {
        return machines.filter(({ isServing }) => isServing);
      },
    };
    const dice = new Dice(seed);
    this.#workload = new Workload(serving, dice, LOAD).start();
    this.#checker = new Checker(this.#workload, dice, { isShared: true });
    this.#lostLeaders = new LostLeaders(
      this.#workload,
      machines,
      ({ release }) => release === CURRENT,
    );
  }

  /** Starts a cluster of `release`, and runs `scenario` on it. If that fails, it prints the members' logs. */
  static async run(
    t: TestContext,
    { release, hasShortLog }: { release: Release; hasShortLog: boolean },
    scenario: (deployment: Deployment) => Promise<void>,
  ): Promise<void> {
    const cleanup = new CleanupList();
    const directory = temporaryDirectory(cleanup);
    const machine = async (name: string) =>
      new UpgradedMachine(await freePlace(name, join(directory, name)), release);
    const machines = [await machine('m1'), await machine('m2'), await machine('m3')] as const;
    const deployment = new Deployment(t, directory, machines);
    for (const each of machines) {
      each.settings.push(initialClusterFlag(machines));
      each.hasShortLog = hasShortLog;
      cleanup.after(() => each.end());
    }
    cleanup.after(() => deployment.#workload.stop());
    try {
      await Promise.all(machines.map((each) => each.start()));
      await deployment.progress();
      await scenario(deployment);
    } catch (error) {
      for (const each of machines)
        console.log(`== ${each.name}, ${each.release.name}\n${each.output}`);
      throw error;
    } finally {
      await cleanup.run();
    }
  }

  get #serving(): UpgradedMachine[] {
    return this.voters.filter(({ isServing }) => isServing);
  }

  /** Waits until so many more writes are acknowledged, and each serving member has them. */
  async progress(writes = 50): Promise<void> {
    await this.#workload.progress(writes);
    for (const each of this.#serving) await each.untilReadable();
  }

  /** Restarts each machine in turn with the programs of `release`. */
  async install(release: Release, ...machines: readonly UpgradedMachine[]): Promise<void> {
    for (const machine of machines) {
      await machine.stop();
      machine.release = release;
      await machine.start();
      await this.progress();
    }
  }

  async lead(machine: UpgradedMachine): Promise<void> {
    await waitUntil(`${machine.name} to lead`, async () => {
      const status = await orNothing(machine.client.call(Maintenance.methods.status, {}));
      const targetId = status?.header?.memberId;
      if (targetId === undefined) return false;
      if (status?.leader === targetId) return true;
      // Only the leader accepts this.
      for (const { client } of this.#serving) {
        await orNothing(client.call(Maintenance.methods.moveLeader, { targetId }));
      }
      return false;
    });
    await this.progress();
  }

  /** Makes `machine` the leader, and takes it away under writes at all members. After a kill, it runs `release`. */
  async loseLeader(machine: UpgradedMachine, loss: Loss, release = machine.release): Promise<void> {
    await this.lead(machine);
    const versions = this.voters.map((each) => each.release.name).join(', ');
    const counts = await this.#lostLeaders.lose(machine, loss, () => {
      machine.release = release;
    });
    this.#test.diagnostic(
      `${versions}: ${machine.name} is ${loss} and runs ${release.name}; ${counts}`,
    );
  }

  /** Pauses the writers until the restore, saves a snapshot, and then writes what the restore must undo. */
  async saveBeforeAccident(source: UpgradedMachine): Promise<string> {
    const file = join(this.#directory, 'backup.db');
    await this.#workload.stop();
    await this.#checker.verify([source]);
    await source.release.run(
      'etcdctl',
      `--endpoints=${source.clientUrl}`,
      'snapshot',
      'save',
      file,
    );
    for (let count = 0; count < ACCIDENT.writes; count++) {
      await source.client.put(`${ACCIDENT.prefix}${count}`, 'after the snapshot');
    }
    for (const each of this.#serving) await each.untilReadable();
    return file;
  }

  /** "Restore everything" of docs/emergencies.md, with the `etcdutl` of `tool`. The other machines stay down. */
  async restore(file: string, tool: Release, machines: readonly UpgradedMachine[], token: string) {
    await Promise.all(this.voters.map((each) => each.stop()));
    for (const machine of machines) {
      const { name, dataDirectory, peerUrl } = machine;
      machine.moveDataAside();
      machine.settings.push(`--initial-cluster-token=${token}`);
      await tool.run(
        'etcdutl',
        'snapshot',
        'restore',
        file,
        `--data-dir=${dataDirectory}`,
        `--name=${name}`,
        `--initial-advertise-peer-urls=${peerUrl}`,
        ...machine.settings,
        // Debian's etcd 3.4 lacks these flags.
        ...(tool.minor < 5 ? [] : ['--bump-revision=1000000000', '--mark-compacted']),
      );
    }
    await Promise.all(machines.map((each) => each.start()));
    await this.#checker.adopt(machines[0] ?? assert.fail('no machine is restored'));
    await this.verify();
  }

  /**
   * Starts a machine on the data from before a restore. It must not serve, and the others must go on.
   * If it waits, it is left running.
   */
  async assertKeptOut(machine: UpgradedMachine): Promise<'ends' | 'waits'> {
    let hasEnded = false;
    machine.launch().catch(() => {
      hasEnded = true;
    });
    const isListening = (): Promise<boolean> =>
      getJson(`${machine.peerUrl}/version`).then(Boolean, () => false);
    await waitUntil(`${machine.name} to listen or end`, () => hasEnded || isListening());
    const endMs = performance.now() + CAMPAIGNS_MS;
    while (!hasEnded && performance.now() < endMs) {
      const write = machine.client.put('kept-out', 'acknowledged', { timeoutMs: 1000 });
      assert.equal(await orNothing(write), undefined, `${machine.name} has acknowledged a write`);
      await this.progress(10);
    }
    await this.verify();
    const outcome = hasEnded ? 'ends' : 'waits';
    this.#test.diagnostic(`${machine.release.name} on old data ${outcome}`);
    return outcome;
  }

  /** Removes a machine that is stopped, and follows "Add the other machines" of docs/emergencies.md. */
  async addAgain(machine: UpgradedMachine): Promise<void> {
    const [{ client, clientUrl }] = this.voters;
    const { members } = await client.call(Cluster.methods.memberList, {});
    const id = members.find(({ peerUrls }) => peerUrls.includes(machine.peerUrl))?.id ?? 0n;
    // Both are refused as "unhealthy cluster" for five seconds after a member has connected.
    const whenHealthy = <Answer>(what: string, call: () => Promise<Answer>) =>
      waitUntil(what, () =>
        call().catch((error: unknown) => {
          if (error instanceof GrpcError && /unhealthy cluster/.test(error.message))
            return undefined;
          throw error;
        }),
      );
    await whenHealthy('the removal', () => client.call(Cluster.methods.memberRemove, { id }));
    const learner = { peerUrls: [machine.peerUrl], isLearner: true };
    const { member } = await whenHealthy('the addition', () =>
      client.call(Cluster.methods.memberAdd, learner),
    );
    machine.settings.push('--initial-cluster-state=existing');
    machine.moveDataAside();
    await machine.launch();
    const promote = ['member', 'promote', `${member?.id.toString(16)}`, '--wait'];
    await CURRENT.run('etcdctl', `--endpoints=${clientUrl}`, ...promote);
    await machine.untilReadable();
    machine.isServing = true;
    await this.progress();
  }

  /** Each serving member has exactly the acknowledged writes, none of an accident, and the same history. */
  async verify(): Promise<void> {
    await this.#workload.stop();
    let revision: number | undefined;
    const hashes = new Set<number>();
    for (const each of this.#serving) {
      await each.untilReadable();
      await this.#checker.verify([each]);
      const { kvs } = await each.client.range(ACCIDENT.prefix);
      assert.equal(kvs.length, 0, `${each.name} has writes from after the snapshot`);
      revision ??= await each.client.put('hashed', 'now');
      hashes.add(await peerHash(each, revision));
    }
    assert.equal(hashes.size, 1, `the hashes at revision ${revision}`);
    this.#workload.start();
  }

  /** Waits until these members report one and the same timeline id. */
  commonTimeline(machines: readonly UpgradedMachine[]): Promise<Timeline> {
    let seen: Timeline[] = [];
    return waitUntil(
      () => `one timeline id, not ${JSON.stringify(seen)}`,
      async () => {
        seen = await Promise.all(machines.map((each) => each.timeline()));
        const [first] = seen;
        return Boolean(first?.id) && seen.every(({ id }) => id === first?.id) && first;
      },
    );
  }

  /** Upgrades these machines. They keep the id of their timeline, or get their first one. */
  async upgrade(...machines: readonly UpgradedMachine[]): Promise<Timeline> {
    const hasId = machines.every(({ release }) => !release.isEtcd);
    const before = hasId ? await this.commonTimeline(machines) : undefined;
    await this.install(CURRENT, ...machines);
    const timeline = await this.commonTimeline(machines);
    if (before) assert.equal(timeline.id, before.id);
    assert.equal(timeline.kind, before?.kind ?? 'upgrade');
    return timeline;
  }

  /** The upgrade is done: all three serve all keys on one timeline, with no critical finding, also after a restart. */
  async finish(): Promise<Timeline> {
    const timeline = await this.#assertHealthy();
    await Promise.all(this.voters.map((each) => each.stop()));
    await Promise.all(this.voters.map((each) => each.start()));
    assert.equal((await this.#assertHealthy()).id, timeline.id);
    this.#test.diagnostic(`timeline of kind ${timeline.kind}; ${this.#workload.summary}`);
    return timeline;
  }

  async #assertHealthy(): Promise<Timeline> {
    assert.equal(this.#serving.filter(({ release }) => release === CURRENT).length, 3);
    await this.progress();
    await this.verify();
    this.#lostLeaders.requireAlive();
    const timeline = await this.commonTimeline(this.voters);
    for (const { name, client, clientUrl } of this.voters) {
      await client.put(`through/${name}`, 'served');
      let answer: Findings = {};
      await waitUntil(
        () => `${name} to have no critical finding: ${JSON.stringify(answer)}`,
        async () => {
          answer = await getJson<Findings>(`${clientUrl}/findings`);
          return !answer.findings?.some(({ severity }) => severity === 'critical');
        },
      );
      assert.equal(answer.position?.timeline?.id, timeline.id, `the findings of ${name}`);
    }
    return timeline;
  }
}
