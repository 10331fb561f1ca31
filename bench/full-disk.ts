/** What clients experience while another program fills the disk of one member of three. */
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
import { countFailures } from './call-log.js';
import { type Benchmark, FLAGS, type Options, optionsOf } from './command-line.js';
import { type Contender, contendersOf, flagsFor } from './contenders.js';
import {
  countWatches,
  departureOf,
  etcdctlSubject,
  finishApiServer,
  kubernetesSubjects,
  Load,
  PROBE,
} from './full-disk-clients.js';
import type { Measures } from './measures.js';
import { runRounds } from './rounds.js';
import { main, record } from './run.js';
import { runIsolated } from './surroundings/isolation.js';
import { FOR_ISOLATION } from './surroundings/requirements.js';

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
const RETURN_TIMEOUT_MS = 30_000;

interface Scenario {
  readonly name: string;
  readonly title: string;
  readonly isLeader: boolean;
  readonly isSlow: boolean;
}

interface FullDiskOptions extends Options<Scenario> {
  readonly etcdctl: string;
  readonly log: boolean;
}

const FULL_DISK: Benchmark<Scenario> = {
  name: 'full-disk',
  command: 'node dist/bench/full-disk.js',
  help: `Shows what clients experience while one disk of three is full for --seconds. Needs root and kube-apiserver.

  --etcdctl <directory>     where etcd's own etcdctl is (beside the etcd that is compared)
  --scenario <row>          only this row; also several times
  --log                     print the end of the full member's log`,
  takes: 'directories',
  rows: ['follower', 'leader'].flatMap((role) =>
    ['slowly', 'at once'].map((pace) => ({
      name: `${role}-${pace.replace(' ', '-')}`,
      title: `the ${role}’s disk fills ${pace}`,
      isLeader: role === 'leader',
      isSlow: pace === 'slowly',
    })),
  ),
  // Longer than a server's timeout for a request and an election together.
  defaults: { rounds: 1, seconds: 15 },
};

async function startMembers(
  cleanup: Cleanup,
  contender: Contender,
  { kvorumFlags }: Options,
): Promise<Member[]> {
  const peerPorts = await freePorts(3);
  const cluster = peerPorts.map((port, index) => `m${index}=http://127.0.0.1:${port}`);
  return Promise.all(
    peerPorts.map((peerPort, index) => {
      const disk = temporaryDirectory(cleanup);
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_MIB}m`, 'bench', disk]);
      cleanup.after(() => void execFileSync('umount', [disk]));
      return startMember(cleanup, {
        name: `m${index}`,
        program: contender.program,
        dataDirectory: join(disk, 'data'),
        peerPort,
        flags: [`--initial-cluster=${cluster}`, ...flagsFor(contender, kvorumFlags)],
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
async function measureReturn(member: Member): Promise<Measures> {
  const startMs = performance.now();
  const endedMembers = member.isRunning ? 0 : 1;
  const put = () => callOnce(member.clientPort, KV.methods.put, { key: PROBE.key }, PROBE);
  try {
    if (!member.isRunning) await member.start();
    await waitUntil('a put', () => put().catch(() => undefined), RETURN_TIMEOUT_MS);
    return { endedMembers, returnSeconds: (performance.now() - startMs) / 1000 };
  } catch (error) {
    console.error(`    the member does not serve again: ${error}`);
    return { endedMembers };
  }
}

async function measure(
  cleanup: Cleanup,
  contender: Contender,
  { isLeader, isSlow }: Scenario,
  options: FullDiskOptions,
): Promise<Measures> {
  const members = await startMembers(cleanup, contender, options);
  const urls = members.map(({ clientUrl }) => clientUrl);
  const { client } = await startApiServer(cleanup, { etcdServers: urls });
  const apiLoads = (await kubernetesSubjects(cleanup, client)).map((subject) => new Load(subject));
  const etcdctl = new Load(etcdctlSubject(cleanup, options.etcdctl, urls));
  for (const load of [...apiLoads, etcdctl]) await load.start(cleanup);
  await delay(WARM_UP_MS);

  const member = await memberInRole(members, isLeader);
  const [filling, probing] = [new CleanupList(), new AbortController()];
  cleanup.after(() => filling.run());
  cleanup.after(() => probing.abort());
  const departing = departureOf(member, probing.signal);
  await fill(filling, dirname(member.dataDirectory), isSlow);
  const fullMs = performance.now();
  await delay(options.settings.durationMs);
  probing.abort();
  const leftMs = await departing;
  const [atApiServer, watches] = await Promise.all([
    finishApiServer(apiLoads, leftMs),
    etcdctl.finish(),
  ]);

  await filling.run();
  const afterwards = await measureReturn(member);
  if (options.log) console.error(member.output);
  return {
    ...atApiServer,
    etcdctlFailures: countFailures('etcdctl', etcdctl.calls),
    etcdctlCalls: etcdctl.calls.length,
    silentEtcdctlWatches: countWatches(watches, 'silent'),
    // Negative if it leaves before the disk is full.
    ...(leftMs !== Infinity && { leftSeconds: (leftMs - fullMs) / 1000 }),
    ...afterwards,
  };
}

function readOptions(): Options<Scenario> & { log: boolean; etcdctlDirectory: string | undefined } {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      ...FLAGS,
      etcdctl: { type: 'string' },
      scenario: { type: 'string', multiple: true },
      log: { type: 'boolean', default: false },
    },
  });
  if (values.scenario !== undefined) values.rows = values.scenario.join('|');
  return {
    ...optionsOf(FULL_DISK, { values, positionals }),
    log: values.log,
    etcdctlDirectory: values.etcdctl,
  };
}

function compare(given: ReturnType<typeof readOptions>): Promise<number> {
  const contenders = contendersOf(given);
  const etcd = contenders.find(({ name }) => name === 'etcd');
  const directory = given.etcdctlDirectory ?? (etcd && dirname(etcd.program.command));
  if (directory === undefined)
    throw new Error("--etcdctl takes the directory of etcd's own etcdctl");
  const options = { ...given, etcdctl: programAt(resolve(directory, 'etcdctl')).command };
  return record(options, {
    contenders,
    compare: (scenario, plan) =>
      runRounds(contenders, plan, (contender) => {
        const cleanup = new CleanupList();
        return measure(cleanup, contender, scenario, options).finally(() => cleanup.run());
      }),
  });
}

await main(readOptions, (options) => runIsolated(FOR_ISOLATION, () => compare(options)));
