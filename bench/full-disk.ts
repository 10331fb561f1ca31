/**
 * What clients experience while another program fills the disk of one member of three.
 *
 *   npm run build && node dist/bench/full-disk.js --etcdctl <directory> [--scenario <name>]… [--log] <directory>…
 *
 * Each directory at the end has the `etcd` of a server to judge; `--etcdctl` is that of etcd's own client. `--log` prints
 * the end of the full member's log. It needs root, and kube-apiserver on PATH.
 */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { appendFileSync, rmSync, statfsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { KV, Maintenance } from '../src/proto/generated/etcdserverpb.js';
import { hasCode } from '../src/storage/disk.js';
import { startApiServer } from '../test/kubernetes/support/api-server.js';
import { type Cleanup, CleanupList } from '../test/support/cleanup.js';
import { temporaryDirectory } from '../test/support/directories.js';
import { type Member, startMember } from '../test/support/member.js';
import { freePorts } from '../test/support/ports.js';
import { programAt } from '../test/support/programs.js';
import { waitUntil } from '../test/support/wait.js';
import { callOnce } from './call.js';
import {
  type Call,
  type Departure,
  departureOf,
  etcdctlSubject,
  kubernetesSubjects,
  Load,
  PROBE,
  type WatchResult,
} from './full-disk-clients.js';
import { runIsolated } from './surroundings/isolation.js';
import { FOR_ISOLATION } from './surroundings/requirements.js';

const SCENARIOS = ['follower-slowly', 'follower-at-once', 'leader-slowly', 'leader-at-once'];
/** Ample for both servers, so that neither saves space before the disk fills. */
const DISK_MIB = 600;
const FILLING = {
  /** More than kvorum keeps free for itself. */
  slowFromBytes: 64e6,
  /** The member writes meanwhile, so even a sudden filling ends with appends. */
  lastBytes: 4e6,
  stepBytes: 400_000,
  stepMs: 100,
};
const WARM_UP_MS = 2000;
/** Longer than a server's timeout for a request and an election together. */
const FULL_MS = 15_000;
const RETURN_TIMEOUT_MS = 30_000;

const seconds = (durationMs: number): string => `${(durationMs / 1000).toFixed(2)} s`;

async function startMembers(cleanup: Cleanup, programs: string): Promise<Member[]> {
  const peerPorts = await freePorts(3);
  const cluster = peerPorts.map((port, index) => `m${index}=http://127.0.0.1:${port}`);
  return Promise.all(
    peerPorts.map((peerPort, index) => {
      const disk = temporaryDirectory(cleanup);
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_MIB}m`, 'bench', disk]);
      cleanup.after(() => void execFileSync('umount', [disk]));
      return startMember(cleanup, {
        name: `m${index}`,
        program: programAt(join(programs, 'etcd')),
        dataDirectory: join(disk, 'data'),
        peerPort,
        flags: [`--initial-cluster=${cluster}`],
      });
    }),
  );
}

function memberInRole(members: readonly Member[], isLeader: boolean): Promise<Member> {
  return waitUntil('a leader', async () => {
    for (const member of members) {
      const { leader, header } = await callOnce(member.clientPort, Maintenance.methods.status, {});
      if (leader !== 0n && (leader === header?.memberId) === isLeader) return member;
    }
    return undefined;
  });
}

/** Resolves when the disk is full. The file goes on to take all that becomes free, until `cleanup` ends and removes it. */
async function fill(cleanup: Cleanup, disk: string, isSlow: boolean): Promise<void> {
  const file = join(disk, 'foreign.log');
  const { bavail, bsize } = statfsSync(disk);
  const largeBytes = bavail * bsize - (isSlow ? FILLING.slowFromBytes : FILLING.lastBytes);
  await promisify(execFile)('fallocate', [`--length=${largeBytes}`, file]);
  const step = Buffer.alloc(FILLING.stepBytes);
  const startMs = performance.now();
  let steps = 0;
  await new Promise<void>((onFull, reject) => {
    const append = (): void => {
      // Timers are late on a busy machine.
      const dueSteps = isSlow ? (performance.now() - startMs) / FILLING.stepMs : Infinity;
      try {
        for (; steps < dueSteps; steps++) appendFileSync(file, step);
      } catch (error) {
        if (hasCode(error, 'ENOSPC')) onFull();
        else reject(error);
      }
    };
    const timer = setInterval(append, FILLING.stepMs);
    cleanup.after(() => {
      clearInterval(timer);
      rmSync(file);
    });
    append();
  });
}

/** Starts the member if it has ended, as its supervisor would, and waits until it takes a put. */
async function describeReturn(member: Member): Promise<string> {
  const startMs = performance.now();
  const how = member.isRunning ? 'by itself' : 'with a restart';
  const put = () => callOnce(member.clientPort, KV.methods.put, { key: PROBE.key }, PROBE);
  try {
    if (!member.isRunning) await member.start();
    await waitUntil('a put', () => put().catch(() => undefined), RETURN_TIMEOUT_MS);
    return `serves after ${seconds(performance.now() - startMs)}, ${how}`;
  } catch (error) {
    return `does not serve ${how}: ${error}`;
  }
}

function describeClient(
  calls: readonly Call[],
  watches: readonly WatchResult[],
  { servedMs, refusedMs }: Departure,
): string[] {
  const phaseOf = ({ startMs, endMs }: Call): string => {
    if (startMs > refusedMs) return 'begun afterwards';
    return endMs < servedMs ? 'while the member served' : 'under way';
  };
  const failed = calls.filter(({ error }) => error !== undefined);
  const texts = failed.map((call) => `${phaseOf(call)}: ${call.error}`);
  const byPhase = ['while the member served', 'under way', 'begun afterwards'].map(
    (phase) => `${failed.filter((call) => phaseOf(call) === phase).length} ${phase}`,
  );
  const longestMs = Math.max(...calls.map(({ startMs, endMs }) => endMs - startMs));
  const delayMs = Math.max(...watches.map(({ longestDelayMs }) => longestDelayMs));
  const count = (wanted: string): number => watches.filter(({ state }) => state === wanted).length;
  return [
    `${calls.length} calls, the longest ${seconds(longestMs)}; ${failed.length} failed: ${byPhase.join(', ')}`,
    ...[...new Set(texts)].map(
      (text) => `  ${texts.filter((each) => each === text).length} × ${text}`,
    ),
    `${watches.length} watches: ${count('silent')} silent, ${count('ended')} ended; the longest delay of an event ${seconds(delayMs)}`,
  ];
}

async function run(cleanup: Cleanup, programs: string, scenario: string): Promise<void> {
  const members = await startMembers(cleanup, programs);
  const urls = members.map(({ clientUrl }) => clientUrl);
  const { client } = await startApiServer(cleanup, { etcdServers: urls });
  const clients = Object.entries({
    'kube-apiserver': await kubernetesSubjects(cleanup, client),
    etcdctl: [etcdctlSubject(cleanup, etcdctl, urls)],
  }).map(([name, subjects]) => ({ name, loads: subjects.map((subject) => new Load(subject)) }));
  for (const load of clients.flatMap(({ loads }) => loads)) await load.start(cleanup);
  await delay(WARM_UP_MS);

  const member = await memberInRole(members, scenario.startsWith('leader'));
  const [filling, probing] = [new CleanupList(), new AbortController()];
  cleanup.after(() => filling.run());
  const departing = departureOf(member, probing.signal);
  await fill(filling, dirname(member.dataDirectory), scenario.endsWith('slowly'));
  const fullMs = performance.now();
  await delay(FULL_MS);
  const watches = await Promise.all(
    clients.map(({ loads }) => Promise.all(loads.map((load) => load.finish()))),
  );
  probing.abort();
  const departure = await departing;

  for (const [index, { name, loads }] of clients.entries()) {
    const calls = loads.flatMap((load) => load.calls);
    console.log(`  ${name}`);
    for (const line of describeClient(calls, watches[index]?.flat() ?? [], departure))
      console.log(`    ${line}`);
  }
  const leftMs = departure.refusedMs - fullMs;
  const when = `${seconds(Math.abs(leftMs))} ${leftMs < 0 ? 'before' : 'after'} its disk was full`;
  const left = leftMs === Infinity ? 'has never left' : `has left ${when}`;
  console.log(`  the member ${left}, and ${member.isRunning ? 'still runs' : 'has ended'}`);
  await filling.run();
  console.log(`  with free space, it ${await describeReturn(member)}`);
  if (values.log) console.log(member.output);
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    etcdctl: { type: 'string' },
    scenario: { type: 'string', multiple: true },
    log: { type: 'boolean' },
  },
});
const scenarios = values.scenario ?? SCENARIOS;
for (const name of scenarios)
  assert.ok(SCENARIOS.includes(name), `--scenario is one of ${SCENARIOS}`);
assert.ok(values.etcdctl !== undefined, "--etcdctl takes the directory of etcd's own etcdctl");
assert.ok(positionals.length > 0, 'name the directory of at least one etcd program');
const etcdctl = programAt(resolve(values.etcdctl, 'etcdctl')).command;

await runIsolated(FOR_ISOLATION, async () => {
  for (const scenario of scenarios) {
    for (const programs of positionals) {
      console.log(`${scenario}: ${programs}`);
      const cleanup = new CleanupList();
      await run(cleanup, resolve(programs), scenario).finally(() => cleanup.run());
    }
  }
  return 0;
});
