/**
 * How a member holds a store of many gigabytes with its history: writing it, memory, pages, what a compaction does to
 * those who write, a restart, and a new member that gets all of it.
 *
 *   npm run build && node dist/bench/huge-store.js [--gigabytes <number>] [--value-bytes <number>] [--etcd <path>]
 *
 * Without --etcd it looks at kvorum. TMPDIR chooses the disk; it needs room for three times the data.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster, KV } from '../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../test/support/cleanup.js';
import { temporaryDirectory } from '../test/support/directories.js';
import { EtcdClient } from '../test/support/etcd-client.js';
import { GrpcError } from '../test/support/grpc.js';
import { Member } from '../test/support/member.js';
import { freePorts } from '../test/support/ports.js';
import { etcdVersion, programAt, serverUnderTest } from '../test/support/programs.js';
import type { JobResult, Workload } from './load/jobs.js';
import { runJob } from './load/run-job.js';
import { keyName } from './load/workloads.js';
import { memoryOf } from './processes.js';

const { values } = parseArgs({
  options: {
    etcd: { type: 'string' },
    gigabytes: { type: 'string', default: '30' },
    'value-bytes': { type: 'string', default: '4000' },
  },
});
const program = values.etcd === undefined ? serverUnderTest() : programAt(values.etcd);
const valueBytes = Number(values['value-bytes']);
const puts = Math.round((Number(values.gigabytes) * 1e9) / valueBytes);
/** Two fifths of the puts replace older values. */
const keys = Math.round(puts * 0.6);

/** Long enough for everything. */
const TIMEOUT_MS = 3_600_000;
const PREFIX = '/huge/';
const PREFIX_END = Buffer.from('/huge0');
const PAGE = 500;
/** etcd counts all following keys for each page, which takes a third of a second with 8 GB. */
const PAGES = 200;
const BESIDE_MS = 10_000;
const FLAGS = ['--quota-backend-bytes=100000000000'];
const WORKLOAD: Workload = { kind: 'put', prefix: PREFIX, keys, valueBytes };

const secondsSince = (startMs: number): string =>
  `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
const milliseconds = (microseconds: number): string => `${(microseconds / 1000).toFixed(1)} ms`;

function tellState(what: string, { pid = 0, dataDirectory }: Member): void {
  const memory = memoryOf(pid);
  const [disk = ''] = execFileSync('du', ['-sm', dataDirectory], { encoding: 'utf8' }).split('\t');
  const held = `${Math.round(memory.residentMegabytes)} MB`;
  const anonymous = `${Math.round(memory.anonymousMegabytes)} MB`;
  const peak = `${Math.round(memory.peakMegabytes)} MB`;
  console.log(
    `${what}: ${held} of memory (${anonymous} without mapped files, ${peak} at most), ${disk} MB on disk`,
  );
}

/** A member that does not run yet. Its peer URL is known to the initial member of its cluster, if there is one. */
async function newMember(cleanup: CleanupList, initialMember?: Member): Promise<Member> {
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const name = initialMember === undefined ? 'default' : 'newcomer';
  const urls = `default=${initialMember?.peerUrl},newcomer=http://127.0.0.1:${peerPort}`;
  const member = new Member({
    ...{ name, program, clientPort, peerPort, readyTimeoutMs: TIMEOUT_MS },
    dataDirectory: join(temporaryDirectory(cleanup), 'data'),
    flags: [
      ...FLAGS,
      ...(initialMember === undefined
        ? []
        : [`--initial-cluster=${urls}`, '--initial-cluster-state=existing']),
    ],
  });
  cleanup.after(async () => void (await member.kill()));
  return member;
}

const target = ({ clientPort, pid = 0 }: Member) => ({
  ...{ port: clientPort, serverPid: pid, profile: false },
});

async function readPages(member: Member): Promise<JobResult> {
  const { path, request } = KV.methods.range;
  const bodies = Array.from({ length: PAGES }, (_, page) => {
    const key = Buffer.from(keyName(PREFIX, Math.floor((page * (keys - PAGE)) / PAGES)));
    return request.encode({ key, rangeEnd: PREFIX_END, limit: PAGE }).toString('base64');
  });
  const workload = { kind: 'fixed' as const, path, bodies, minResponseBytes: PAGE * valueBytes };
  const load = { kind: 'unary' as const, connections: 1, streams: 1, workload };
  return runJob({ ...target(member), ...load, limit: { requests: PAGES } }, TIMEOUT_MS);
}

async function compactBesidePuts(member: Member, client: EtcdClient): Promise<void> {
  const { header } = await client.call(KV.methods.range, { key: Buffer.from('revision') });
  const { path, request } = KV.methods.compact;
  const compaction = { revision: header?.revision ?? 0, physical: true };
  const { before, during } = await runJob(
    {
      ...target(member),
      ...{ kind: 'around-call', connections: 16, streams: 1, pauseMs: 10, workload: WORKLOAD },
      call: { path, body: request.encode(compaction).toString('base64') },
      ...{ warmupMs: 2000, besideMs: BESIDE_MS },
    },
    TIMEOUT_MS,
  );
  const took = `${during.seconds.toFixed(1)} s`;
  console.log(
    `compaction: ${took}; p99 of puts ${milliseconds(before.p99Us)} before, ${milliseconds(during.p99Us)} meanwhile`,
  );
}

async function restart(member: Member, client: EtcdClient, state: string): Promise<void> {
  await member.kill();
  const startMs = performance.now();
  await member.start();
  await client.call(KV.methods.range, { key: Buffer.from('first') }, { timeoutMs: TIMEOUT_MS });
  console.log(`started again after a kill, ${state}, in ${secondsSince(startMs)}`);
  tellState('after that', member);
}

/** Adds a learner and promotes it, which is refused until it has nearly everything. */
async function addMember(cleanup: CleanupList, first: Member, client: EtcdClient): Promise<void> {
  const startMs = performance.now();
  const joining = await newMember(cleanup, first);
  const request = { peerUrls: [joining.peerUrl], isLearner: true };
  const { member: added } = await client.call(Cluster.methods.memberAdd, request);
  await joining.start();
  for (;;) {
    try {
      await client.call(Cluster.methods.memberPromote, { id: added?.id ?? 0n });
      break;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      await delay(500);
    }
  }
  console.log(`a new member has everything after ${secondsSince(startMs)}`);
  tellState('the new member', joining);
}

async function measure(cleanup: CleanupList): Promise<void> {
  const member = await newMember(cleanup);
  await member.start();
  const client = new EtcdClient(member.clientAddress);
  cleanup.after(async () => client.close());
  const startMs = performance.now();
  const fill = { kind: 'unary' as const, connections: 16, streams: 4, workload: WORKLOAD };
  await runJob({ ...target(member), ...fill, limit: { requests: puts } }, TIMEOUT_MS);
  const what = `${keys} keys in ${puts} versions of ${valueBytes} bytes`;
  const label = values.etcd === undefined ? 'kvorum' : `etcd ${etcdVersion(program)}`;
  console.log(`${label}: ${what}, written in ${secondsSince(startMs)}`);
  tellState('after that', member);

  const pages = await readPages(member);
  console.log(`page of ${PAGE}: ${milliseconds(pages.meanUs)}, p99 ${milliseconds(pages.p99Us)}`);
  await restart(member, client, 'with all versions');
  await compactBesidePuts(member, client);
  await restart(member, client, 'compacted');
  await addMember(cleanup, member, client);
}

const cleanup = new CleanupList();
try {
  await measure(cleanup);
} finally {
  await cleanup.run();
}
