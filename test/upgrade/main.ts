/**
 * Rolling upgrades of three members, from 0.4.0, 0.3.0, early 0.3.0 and etcd, under writers that check every acknowledged
 * write. It builds the commits from git history, which CI does not have. docs/testing.md lists what it needs.
 *
 *   npm run test:upgrade
 *   npm run test:upgrade -- --from <origin>         only from a1384cf1, cf445dfd, 0a10b94b or etcd; may be repeated
 *   npm run test:upgrade -- --earlier <directory>   takes the programs of the one commit in --from from there
 *   npm run test:upgrade -- --only <words>          runs the scenarios whose names contain them
 */
import '../support/clear-variables.js';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { parseArgs } from 'node:util';
import { KVORUM_VERSION } from '../../src/base/version.js';
import { Cluster, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { Ledger } from '../support/ledger.js';
import { type Loss, LostLeaders } from '../interop/lost-leaders.js';
import { peerHash } from '../interop/peer-hash.js';
import { etcdReleases } from '../recovery/migration/support.js';
import { CleanupList } from '../support/cleanup.js';
import { runCommand } from '../support/command.js';
import { Dice } from '../support/dice.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { GrpcError } from '../support/grpc.js';
import { Member } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { etcdVersion, type Program, programAt } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';
import { seed } from '../support/seed.js';
import { PATIENCE_MS, waitUntil } from '../support/wait.js';

/** By commit. "Versions" in docs/compatibility.md says what each lacks. */
const PREDECESSORS = new Map([
  ['a1384cf1', { name: 'kvorum 0.4.0', hasTimelineIds: true }],
  ['cf445dfd', { name: 'kvorum 0.3.0', hasTimelineIds: true }],
  ['0a10b94b', { name: 'early kvorum 0.3.0', hasTimelineIds: false }],
]);
const WRITERS = 3;
/** With these, a member that misses a few hundred writes needs a snapshot. */
const SHORT_LOG = ['--snapshot-count=100', '--snapshot-catchup-entries=20'];
/** Writes after the snapshot, which a restore must undo. So many that the old Raft log stays the longer one. */
const ACCIDENT = { prefix: 'accident/', writes: 300 };
/** A member without a leader campaigns several times in this time. */
const CAMPAIGNS_MS = 6000;

/** The programs of one version, which lie in one directory. */
class Release {
  readonly name: string;
  readonly isEtcd: boolean;
  readonly hasTimelineIds: boolean;
  readonly server: Program;
  /** The minor version of the etcd that it is, or is compatible with. */
  readonly minor: number;
  readonly #directory: string;

  constructor(name: string, directory: string, { hasTimelineIds = false } = {}) {
    this.name = name;
    this.hasTimelineIds = hasTimelineIds;
    this.isEtcd = name.startsWith('etcd');
    this.server = { ...programAt(join(directory, 'etcd')), label: name };
    this.minor = Number(etcdVersion(this.server).split('.')[1]);
    this.#directory = directory;
  }

  /** Returns the standard output. Before 3.5, `etcdctl` did the work of `etcdutl`. */
  async run(tool: 'etcdctl' | 'etcdutl', ...words: string[]): Promise<string> {
    const name = existsSync(join(this.#directory, tool)) ? tool : 'etcdctl';
    const { command, leadingArguments } = programAt(join(this.#directory, name));
    const options = { timeoutMs: PATIENCE_MS };
    const result = await runCommand(command, [...leadingArguments, ...words], options);
    assert.equal(result.exitCode, 0, `${name} ${words.join(' ')}\n${result.stderr}`);
    return result.stdout;
  }
}

const CURRENT = new Release(`kvorum ${KVORUM_VERSION}`, join(repositoryRoot, 'bin'), {
  hasTimelineIds: true,
});

interface Timeline {
  readonly id?: string;
  readonly kind?: string;
}

interface Findings {
  readonly findings?: readonly { readonly name: string; readonly severity: string }[];
  readonly position?: { readonly timeline?: Timeline };
}

async function getJson<Answer>(url: string): Promise<Answer> {
  const response = await fetch(url, { signal: AbortSignal.timeout(PATIENCE_MS) });
  return (await response.json()) as Answer;
}

/** Undefined if the member refuses the call, or does not answer. */
function orNothing<Answer>(call: Promise<Answer>): Promise<Answer | undefined> {
  return call.catch((error: unknown) => {
    if (error instanceof GrpcError) return undefined;
    throw error;
  });
}

/** A member's address, directory and settings, which stay when its program changes. */
class Machine {
  readonly name: string;
  readonly dataDirectory: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly client: EtcdClient;
  release: Release;
  /** Later flags win. */
  readonly settings: string[] = [];
  hasShortLog = false;
  /** Clients write to it. */
  isServing = false;
  readonly #ports: { clientPort: number; peerPort: number };
  readonly #runs: Member[] = [];

  constructor(name: string, directory: string, release: Release, ports: readonly number[]) {
    const [clientPort = 0, peerPort = 0] = ports;
    this.name = name;
    this.dataDirectory = join(directory, name);
    this.clientUrl = `http://127.0.0.1:${clientPort}`;
    this.peerUrl = `http://127.0.0.1:${peerPort}`;
    this.client = new EtcdClient(`127.0.0.1:${clientPort}`);
    this.release = release;
    this.#ports = { clientPort, peerPort };
  }

  /** The end of the log of its last run. */
  get output(): string {
    return this.#runs.at(-1)?.output ?? '';
  }

  /** Waits until it serves, which needs a quorum. */
  async start(): Promise<void> {
    await this.launch();
    this.isServing = true;
  }

  /** Starts it after it has missed some hundred writes. With a short log, it must get a snapshot. */
  async catchUp(): Promise<void> {
    await this.start();
    assert.equal(/restored snapshot/.test(this.output), this.hasShortLog, 'it got a snapshot');
  }

  /** Starts it, but sends it no writers. */
  launch(): Promise<void> {
    const { name, dataDirectory, release } = this;
    // Before 3.6, etcd has no flag for the entries that it keeps.
    const shortLog = release.minor < 6 ? SHORT_LOG.slice(0, 1) : SHORT_LOG;
    const flags = [...this.settings, ...(this.hasShortLog ? shortLog : [])];
    const run = new Member({ name, dataDirectory, ...this.#ports, program: release.server, flags });
    this.#runs.push(run);
    return run.start();
  }

  async stop(): Promise<void> {
    this.isServing = false;
    const status = await this.#runs.at(-1)?.stop();
    assert.notEqual(status?.signal, 'SIGKILL', `${this.name} did not stop`);
  }

  async kill(): Promise<void> {
    this.isServing = false;
    await this.#runs.at(-1)?.kill();
  }

  pause(): void {
    this.isServing = false;
    this.#runs.at(-1)?.signal('SIGSTOP');
  }

  resume(): void {
    this.#runs.at(-1)?.signal('SIGCONT');
    this.isServing = true;
  }

  async end(): Promise<void> {
    this.client.close();
    await this.#runs.at(-1)?.kill();
  }

  moveDataAside(): void {
    renameSync(this.dataDirectory, `${this.dataDirectory}-before-${performance.now()}`);
  }

  /** Waits until a linearizable read succeeds. */
  async untilReadable(): Promise<void> {
    await waitUntil(`a read at ${this.name}`, () => orNothing(this.client.range('none/')));
  }

  async untilReported(name: string, severity: string): Promise<void> {
    let answer: Findings = {};
    await waitUntil(
      () => `${this.name} to report ${name}: ${JSON.stringify(answer)}`,
      async () => {
        answer = await getJson<Findings>(`${this.clientUrl}/findings`);
        return answer.findings?.some((each) => each.name === name && each.severity === severity);
      },
    );
  }

  async timeline(): Promise<Timeline> {
    const standing = await getJson<{ timeline?: Timeline }>(`${this.peerUrl}/kvorum/standing`);
    return standing.timeline ?? {};
  }
}

/** Three machines under writers, and the steps of an operator. */
class Deployment {
  readonly voters: readonly [Machine, Machine, Machine];
  readonly #test: TestContext;
  readonly #directory: string;
  readonly #ledger: Ledger;
  readonly #lostLeaders: LostLeaders<Machine>;

  private constructor(t: TestContext, directory: string, machines: Deployment['voters']) {
    this.voters = machines;
    this.#test = t;
    this.#directory = directory;
    this.#ledger = new Ledger(this, new Dice(seed), WRITERS);
    this.#lostLeaders = new LostLeaders(machines, ({ release }) => release === CURRENT);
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
      new Machine(name, directory, release, await freePorts(2));
    const machines = [await machine('m1'), await machine('m2'), await machine('m3')] as const;
    const deployment = new Deployment(t, directory, machines);
    for (const each of machines) {
      each.settings.push(deployment.#memberList);
      each.hasShortLog = hasShortLog;
      cleanup.after(() => each.end());
    }
    cleanup.after(() => deployment.#ledger.stop());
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

  get #memberList(): string {
    return `--initial-cluster=${this.voters.map(({ name, peerUrl }) => `${name}=${peerUrl}`)}`;
  }

  get #serving(): Machine[] {
    return this.voters.filter(({ isServing }) => isServing);
  }

  /** Waits until so many more writes are acknowledged, and each serving member has them. */
  async progress(writes = 50): Promise<void> {
    const wanted = this.#ledger.acknowledged.length + writes;
    await waitUntil(`${writes} more writes`, () => {
      this.#ledger.check();
      return this.#ledger.acknowledged.length >= wanted;
    });
    for (const each of this.#serving) await each.untilReadable();
  }

  /** Restarts each machine in turn with the programs of `release`. */
  async install(release: Release, ...machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) {
      await machine.stop();
      machine.release = release;
      await machine.start();
      await this.progress();
    }
  }

  async lead(machine: Machine): Promise<void> {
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
  async loseLeader(machine: Machine, loss: Loss, release = machine.release): Promise<void> {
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
  async saveBeforeAccident(source: Machine): Promise<string> {
    const file = join(this.#directory, 'backup.db');
    await this.#ledger.stop();
    await source.untilReadable();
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
  async restore(file: string, tool: Release, machines: readonly Machine[], token: string) {
    await Promise.all(this.voters.map((each) => each.stop()));
    for (const machine of machines) {
      const { name, dataDirectory, peerUrl } = machine;
      machine.moveDataAside();
      machine.settings.push(`--initial-cluster-token=${token}`);
      await tool.run(
        'etcdutl',
        ...['snapshot', 'restore', file, `--data-dir=${dataDirectory}`, `--name=${name}`],
        ...[`--initial-advertise-peer-urls=${peerUrl}`, ...machine.settings],
        // Debian's etcd 3.4 lacks these flags.
        ...(tool.minor < 5 ? [] : ['--bump-revision=1000000000', '--mark-compacted']),
      );
      if (machine.release.isEtcd && !tool.isEtcd) {
        await tool.run('etcdutl', 'migrate', `--data-dir=${dataDirectory}`, '--to=etcd');
        machine.moveDataAside();
        renameSync(`${dataDirectory}-for-etcd`, dataDirectory);
      }
    }
    await Promise.all(machines.map((each) => each.start()));
    await this.verify();
  }

  /**
   * Starts a machine on the data from before a restore. It must not serve, and the others must go on.
   * If it waits, it is left running.
   */
  async assertKeptOut(machine: Machine): Promise<'ends' | 'waits'> {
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
  async addAgain(machine: Machine): Promise<void> {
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
    await this.#ledger.stop();
    let revision: number | undefined;
    const hashes = new Set<number>();
    for (const each of this.#serving) {
      await each.untilReadable();
      await this.#ledger.verify(each);
      const { kvs } = await each.client.range(ACCIDENT.prefix);
      assert.equal(kvs.length, 0, `${each.name} has writes from after the snapshot`);
      revision ??= await each.client.put('hashed', 'now');
      hashes.add(await peerHash(each, revision));
    }
    assert.equal(hashes.size, 1, `the hashes at revision ${revision}`);
    this.#ledger.start();
  }

  /** Waits until these members report one and the same timeline id. */
  commonTimeline(machines: readonly Machine[]): Promise<Timeline> {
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
  async upgrade(...machines: readonly Machine[]): Promise<Timeline> {
    const hasId = machines.every(({ release }) => release.hasTimelineIds);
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
    const { acknowledged, openOutcomes } = this.#ledger;
    this.#test.diagnostic(
      `${acknowledged.length} writes acknowledged, ${openOutcomes} open; timeline of kind ${timeline.kind}`,
    );
    return timeline;
  }

  async #assertHealthy(): Promise<Timeline> {
    assert.equal(this.#serving.filter(({ release }) => release === CURRENT).length, 3);
    await this.progress();
    await this.verify();
    await this.#lostLeaders.verify();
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

interface Restore {
  readonly upgradedCount: 1 | 2;
  /** Whose `etcdutl` restores. The snapshot comes from a member of the other version. */
  readonly tool: 'old' | 'new';
  /** If the third member lacks ids, it is down for a while before the snapshot, so that the other two commit one. */
  readonly hasId?: true;
  /** The third member misses the restore, and returns with its old data. The others get this token. */
  readonly tokenWithoutThird?: string;
}

const FIRST_TOKEN = 'etcd-cluster';
const RESTORES: Readonly<Record<string, Restore>> = {
  'one is upgraded, and the old etcdutl restores all': { upgradedCount: 1, tool: 'old' },
  'one is upgraded, and the new etcdutl restores all': { upgradedCount: 1, tool: 'new' },
  'two have an id, and the old etcdutl restores all': {
    upgradedCount: 2,
    tool: 'old',
    hasId: true,
  },
  'two have an id, and the new etcdutl restores all': {
    upgradedCount: 2,
    tool: 'new',
    hasId: true,
  },
  'one is upgraded, and an old member misses the restore with a new token': {
    ...{ upgradedCount: 1, tool: 'old', tokenWithoutThird: `${FIRST_TOKEN}-restored` },
  },
  'two are upgraded, and the old member misses the restore with a new token': {
    ...{ upgradedCount: 2, tool: 'new', tokenWithoutThird: `${FIRST_TOKEN}-restored` },
  },
  'two are upgraded, and the old member misses the restore with the same token': {
    ...{ upgradedCount: 2, tool: 'new', tokenWithoutThird: FIRST_TOKEN },
  },
};

async function restoreHalfway(deployment: Deployment, restore: Restore): Promise<void> {
  const [first, second, third] = deployment.voters;
  const old = third.release;
  const upgraded = deployment.voters.slice(0, restore.upgradedCount);
  let before = old.hasTimelineIds ? await deployment.commonTimeline(deployment.voters) : {};
  await deployment.install(CURRENT, ...upgraded);
  await deployment.lead(first);
  await first.untilReported('mixed_versions', 'warning');
  for (const each of upgraded) {
    const { id } = await each.timeline();
    assert.equal(id || undefined, before.id, `${each.name} has a new id while an old member runs`);
  }
  if (restore.hasId && !old.hasTimelineIds) {
    await third.stop();
    before = await deployment.commonTimeline(upgraded);
    await third.start();
    await deployment.progress();
  }

  const [tool, source] = restore.tool === 'old' ? [old, first] : [CURRENT, third];
  const file = await deployment.saveBeforeAccident(source);
  const isThirdMissed = restore.tokenWithoutThird !== undefined;
  const restored = isThirdMissed ? [first, second] : deployment.voters;
  await deployment.restore(file, tool, restored, restore.tokenWithoutThird ?? FIRST_TOKEN);
  await deployment.progress();
  if (isThirdMissed) await returnOnOldData(deployment, restore);

  await deployment.install(CURRENT, ...deployment.voters.filter(({ release }) => release === old));
  assert.notEqual((await deployment.finish()).id, before.id, 'a restore begins a timeline');
}

/** The third member has missed a restore. It is kept out before and after its upgrade, and is then added again. */
async function returnOnOldData(deployment: Deployment, restore: Restore): Promise<void> {
  const [first, , third] = deployment.voters;
  await deployment.assertKeptOut(third);
  await third.stop();
  third.release = CURRENT;
  const mark = join(third.dataDirectory, 'member/removed');
  if (existsSync(mark)) {
    assert.equal(await deployment.assertKeptOut(third), 'ends', 'it has yielded under 0.3.0');
    rmSync(mark);
  }
  assert.equal(await deployment.assertKeptOut(third), 'waits', 'nobody yields to a restore');
  // With another token, the restored members are another cluster.
  if (restore.tokenWithoutThird === FIRST_TOKEN) {
    for (const each of [first, third]) await each.untilReported('other_history', 'critical');
  }
  await third.stop();
  await deployment.addAgain(third);
}

/** With a short log, the member gets a snapshot in the place of the entry with the id. */
async function sleepThroughUpgrade(deployment: Deployment): Promise<void> {
  const [first, second, sleeper] = deployment.voters;
  await sleeper.stop();
  const timeline = await deployment.upgrade(first, second);
  await deployment.progress(300);

  await sleeper.catchUp();
  await deployment.progress();
  await deployment.lead(sleeper);
  await deployment.verify();
  await deployment.install(CURRENT, sleeper);
  assert.equal((await deployment.finish()).id, timeline.id);
}

/** With a short log, the old program truncates the WAL behind the entry with the id, and sends a snapshot, which may lack it. */
async function rollBack(deployment: Deployment): Promise<void> {
  const [first, second] = deployment.voters;
  const old = first.release;
  const timeline = await deployment.upgrade(...deployment.voters);

  await deployment.install(old, first);
  await deployment.lead(first);
  await second.stop();
  await deployment.progress(300);
  await second.catchUp();
  await deployment.verify();
  await deployment.install(CURRENT, first);
  assert.equal((await deployment.finish()).id, timeline.id);
}

/** With one upgraded member and with two, an old and a new leader are lost. */
async function loseLeadersOnTheWay(deployment: Deployment): Promise<void> {
  const [first, second, third] = deployment.voters;
  for (const upgraded of [first, second]) {
    await deployment.install(CURRENT, upgraded);
    for (const leader of [upgraded, third]) {
      await deployment.loseLeader(leader, 'killed');
      await deployment.loseLeader(leader, 'silenced');
    }
  }
  await deployment.install(CURRENT, third);
  await deployment.loseLeader(third, 'silenced');
  await deployment.finish();
}

/**
 * Each step of an upgrade, and of the way back, kills the leader and starts the other version in its place at once.
 * The others must not take the new process for the version that they knew at this address.
 */
async function swapLeaders(deployment: Deployment): Promise<void> {
  const [first, second, third] = deployment.voters;
  const old = first.release;
  for (const machine of [first, second]) await deployment.loseLeader(machine, 'restarted', CURRENT);
  for (const machine of [second, first]) {
    await deployment.loseLeader(machine, 'restarted', old);
    await deployment.loseLeader(machine, 'silenced');
  }
  await deployment.verify();
  await deployment.install(CURRENT, first, second, third);
  await deployment.finish();
}

/** Returns the directory of its programs. */
function build(commit: string): string {
  const directory = temporaryDirectory({ after });
  const sources = join(directory, 'sources.tar');
  execFileSync('git', ['-C', repositoryRoot, 'archive', `--output=${sources}`, commit]);
  execFileSync('tar', ['-C', directory, '-xf', sources]);
  execFileSync('npm', ['ci'], { cwd: directory });
  return join(directory, 'bin');
}

function releasesOf(origin: string, directory: string | undefined): Release[] {
  const kvorum = PREDECESSORS.get(origin);
  if (kvorum) return [new Release(kvorum.name, directory ?? build(origin), kvorum)];
  return etcdReleases().map(({ name, program, skip }) => {
    if (program === undefined) throw new Error(`this test cannot run here: ${skip}`);
    return new Release(name, dirname(program.command));
  });
}

const ORIGINS = [...PREDECESSORS.keys(), 'etcd'];
const { values: options } = parseArgs({
  options: {
    from: { type: 'string', multiple: true, default: ORIGINS },
    earlier: { type: 'string' },
    only: { type: 'string', default: '' },
  },
});
if (!options.from.every((origin) => ORIGINS.includes(origin)))
  throw new Error(`--from takes one of ${ORIGINS.join(', ')}`);
if (options.earlier && options.from.filter((origin) => PREDECESSORS.has(origin)).length !== 1)
  throw new Error('--earlier needs --from with the commit of its programs, and no other commit');

console.log(`again with KVORUM_TEST_SEED=${seed}`);
for (const release of options.from.flatMap((origin) => releasesOf(origin, options.earlier))) {
  const add = (words: string, scenario: typeof rollBack, hasShortLog = false): void => {
    const name = `from ${release.name}: ${words}`;
    if (!name.includes(options.only)) return;
    test(name, (t) => Deployment.run(t, { release, hasShortLog }, scenario));
  };
  for (const [words, restore] of Object.entries(RESTORES)) {
    add(words, (deployment) => restoreHalfway(deployment, restore));
  }
  add('a member sleeps through the upgrade, and catches up by the log', sleepThroughUpgrade);
  add('a member sleeps through the upgrade, and gets a snapshot', sleepThroughUpgrade, true);
  // etcd starts in place only until kvorum has truncated the WAL.
  add('a member is rolled back, leads, and is upgraded again', rollBack, !release.isEtcd);
  add('old and new leaders are lost under writes', loseLeadersOnTheWay);
  add('killed leaders come back at once as the other version, under writes', swapLeaders);
}
