import assert from 'node:assert/strict';
import {
  DowngradeRequest_DowngradeAction,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import type { ClusterMember } from '../../cluster/support/cluster-member.js';
import type { Cleanup } from '../../support/cleanup.js';
import type { Program } from '../../support/programs.js';
import { waitUntil } from '../../support/wait.js';
import { LostLeaders } from './lost-leaders.js';
import { Proof, type ProofOptions } from './proof.js';
import type { Report } from './report.js';
import { findUsers, storeUsers } from './users.js';

interface JoinOptions extends ProofOptions {
  readonly newcomer: Program;
  readonly newcomerFlags: readonly string[];
  readonly catchUp: 'log' | 'snapshot';
}

/** More than the initial members keep of their log where they are told to keep little … */
const WRITES_BEFORE_JOIN = 600;
/** … and few enough that etcd still has the first entry: it drops that after 100. */
const WRITES_STILL_IN_LOG = 20;

/**
 * A member of another program joins three, is promoted, leads, serves everything, is killed as leader
 * and as follower, steps back and leaves.
 */
export async function join(cleanup: Cleanup, report: Report, options: JoinOptions): Promise<void> {
  const { newcomer: program, newcomerFlags: flags, catchUp } = options;
  const proof = await Proof.start(cleanup, report, options);
  await proof.progress(catchUp === 'snapshot' ? WRITES_BEFORE_JOIN : WRITES_STILL_IN_LOG);
  if (catchUp === 'log') await proof.workload.stop();
  const [first, second] = proof.cluster.members;
  assert.ok(first !== undefined && second !== undefined);
  const member = await proof.join('newcomer', { program, flags });
  proof.workload.start();
  await report.step(`newcomer has caught up by ${catchUp}`, async () => {
    const counted = await snapshotsCounted(proof.cluster.members);
    assert.equal(counted.length > 0, catchUp === 'snapshot', counted.join('\n'));
  });
  await proof.useAll(first);
  await proof.lead(member);
  await proof.useAll(member);
  const { initialProgram, initialFlags } = options;
  const late = await proof.join('late', { program: initialProgram, flags: initialFlags });
  await proof.remove(late);
  await proof.useAll(second);
  await proof.crash(member, 'leader');
  await proof.lead(member);
  await proof.crash(second, 'follower of newcomer');
  await proof.lead(second);
  await proof.crash(member, 'follower');
  await proof.crash(second, 'leader');
  await proof.useAll(member);
  await proof.lead(first);
  await proof.remove(member);
  await proof.finish();
}

/** How members of the initial members' release come into the cluster again that has risen above it, or would. */
type WayBack = 'as it is' | 'after a downgrade' | 'while one stays';

interface ReplaceOptions extends ProofOptions {
  readonly replacement: Program;
  readonly replacementFlags: readonly string[];
  readonly wayBack: WayBack;
}

/** All members are replaced one by one by those of another program, and back. */
export async function replaceAll(
  cleanup: Cleanup,
  report: Report,
  options: ReplaceOptions,
): Promise<void> {
  const proof = await Proof.start(cleanup, report, options);
  const { cluster } = proof;
  await report.step('users and roles are stored', () => storeUsers(cluster.members));
  await proof.progress(WRITES_BEFORE_JOIN);
  const { initialProgram, replacement, wayBack } = options;
  const there = { program: replacement, flags: options.replacementFlags };
  const back = { program: initialProgram, flags: options.initialFlags };
  const staying = wayBack === 'while one stays' ? 1 : 0;
  const [founded] = await storageVersions(cluster.members);
  await replaceEach(proof, cluster.members.slice(staying), 'there', there);
  const newcomers = cluster.members.filter(({ program }) => program === replacement);
  const [newcomer] = newcomers;
  assert.ok(newcomer !== undefined);
  if (wayBack === 'after a downgrade') {
    await waitForStorageVersion(cluster.members, (version) => version !== founded);
    await goDownByOne(proof, newcomer);
  }
  if (wayBack === 'after a downgrade') {
    const [first, ...others] = newcomers;
    assert.ok(first !== undefined && others[0] !== undefined);
    await replaceEach(proof, [first], 'back', back);
    await keepVersion(proof, others[0]);
    await replaceEach(proof, others, 'back', back);
  } else {
    await replaceEach(proof, newcomers, 'back', back);
  }
  if (staying > 0) await replaceEach(proof, cluster.members, 'last', there);
  await proof.finish();
  await report.step('the users log in at every member', () =>
    findUsers(cluster.members, replacement),
  );
}

async function replaceEach(
  proof: Proof,
  leaving: readonly ClusterMember[],
  round: string,
  newcomers: { readonly program: Program; readonly flags: readonly string[] },
): Promise<void> {
  for (const old of [...leaving]) {
    await proof.join(`${old.name.slice(0, 2)}-${round}`, newcomers);
    await proof.remove(old);
  }
  await waitUntil('a leader', async () => (await proof.cluster.waitForLeader()).isServing);
  for (const member of proof.cluster.members) await proof.useAll(member);
}

/** Members of both programs found a cluster; each leads, is killed and starts again. */
export async function bootstrapTogether(
  cleanup: Cleanup,
  report: Report,
  options: ProofOptions,
): Promise<void> {
  const proof = await Proof.start(cleanup, report, options);
  for (const member of [...proof.cluster.members]) {
    await proof.lead(member);
    await proof.useAll(member);
    await proof.crash(member, 'leader');
    await proof.useAll(member);
  }
  await proof.finish();
}

interface LoseLeadersOptions extends ProofOptions {
  /** Which of the two programs is kvorum. */
  readonly own: Program;
}

/** A leader of each program is killed, restarted and silenced while clients write at all members. */
export async function loseLeaders(
  cleanup: Cleanup,
  report: Report,
  options: LoseLeadersOptions,
): Promise<void> {
  const proof = await Proof.start(cleanup, report, options);
  const { members } = proof.cluster;
  const leaders = new LostLeaders(
    proof.workload,
    members,
    ({ program }) => program === options.own,
  );
  for (const leader of members.slice(0, 2)) {
    for (const loss of ['killed', 'restarted', 'silenced'] as const) {
      await proof.lead(leader);
      await report.step(
        `${leader.name} (${leader.program.label}) is ${loss} as leader`,
        () => leaders.lose(leader, loss),
        (counts) => counts,
      );
    }
  }
  await proof.finish();
  leaders.requireAlive();
}

interface GoDownOptions extends ProofOptions {
  readonly newcomer: Program;
  readonly newcomerFlags: readonly string[];
  readonly leader: 'initial member' | 'newcomer';
}

/** A cluster that a member of another program has joined goes down by a version, as all members show. */
export async function goDown(
  cleanup: Cleanup,
  report: Report,
  options: GoDownOptions,
): Promise<void> {
  const proof = await Proof.start(cleanup, report, options);
  const { newcomer: program, newcomerFlags: flags } = options;
  const newcomer = await proof.join('newcomer', { program, flags });
  const [initialMember] = proof.cluster.members;
  assert.ok(initialMember !== undefined);
  await proof.lead(options.leader === 'newcomer' ? newcomer : initialMember);
  await goDownByOne(proof, newcomer);
  await proof.useAll(newcomer);
  await proof.finish();
}

/** The whole cluster goes down by a version, as all members show. */
async function goDownByOne({ cluster, report }: Proof, asked: ClusterMember): Promise<void> {
  const [before = ''] = await storageVersions(cluster.members);
  const target = `3.${Number(before.split('.')[1]) - 1}.0`;
  await report.step(`the cluster goes down from ${before} to ${target}`, async () => {
    const action = DowngradeRequest_DowngradeAction.ENABLE;
    await asked.client.call(Maintenance.methods.downgrade, { action, version: target });
    await waitForStorageVersion(cluster.members, (version) => version === target);
  });
}

/**
 * A member of the older release keeps the cluster at its version. It says that a downgrade is still under way, though,
 * and then no other one of its release joins.
 */
async function keepVersion({ report }: Proof, asked: ClusterMember): Promise<void> {
  await report.step('the downgrade is cancelled, as no longer needed', async () => {
    const action = DowngradeRequest_DowngradeAction.CANCEL;
    await asked.client.call(Maintenance.methods.downgrade, { action, version: '' });
  });
}

async function waitForStorageVersion(
  members: readonly ClusterMember[],
  isWanted: (version: string) => boolean,
): Promise<void> {
  await waitUntil('all at that version', async () => {
    const versions = await storageVersions(members);
    return versions.length === 1 && versions.every(isWanted);
  });
}

/** The different ones among those of the members. */
async function storageVersions(members: readonly ClusterMember[]): Promise<string[]> {
  const answers = await Promise.all(
    members.map(({ client }) => client.call(Maintenance.methods.status, {})),
  );
  return [...new Set(answers.map(({ storageVersion }) => storageVersion))];
}

/** A member of an older release is added to a cluster whose version is above its own: it gives up. */
export async function refuse(
  cleanup: Cleanup,
  report: Report,
  options: JoinOptions,
): Promise<void> {
  const { newcomer: program, newcomerFlags: flags } = options;
  const proof = await Proof.start(cleanup, report, options);
  await report.step(`${program.label} refuses to join`, async () => {
    const join = proof.cluster.add('newcomer', { isLearner: true, program, flags });
    await assert.rejects(join, /incompatible with current running cluster/);
  });
}

/** The snapshots that these have sent and received, as their metrics tell. */
async function snapshotsCounted(members: readonly ClusterMember[]): Promise<string[]> {
  const counters: string[] = [];
  for (const { clientPort, name } of members) {
    const response = await fetch(`http://127.0.0.1:${clientPort}/metrics`);
    const text = response.ok ? await response.text() : '';
    const counted = text.match(/^etcd_network_snapshot_(send|receive)_success\{.*\} [1-9].*/gm);
    for (const line of counted ?? []) counters.push(`${name}: ${line}`);
  }
  return counters;
}
