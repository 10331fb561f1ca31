/**
 * What it takes to change from etcd to kvorum, and back: time, processor time and memory of both conversions, and for
 * how long the probe of a kubelet hears nothing meanwhile.
 *
 *   npm run build && node dist/bench/changing-over.js [--etcd <path>] [--keys <number>] [--value-bytes <number>]
 *
 * TMPDIR chooses the disk; it needs space for three times the data.
 */
import { statSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { fill } from '../test/recovery/migration/load.js';
import { holdingsAfter } from '../test/recovery/migration/support.js';
import { CleanupList } from '../test/support/cleanup.js';
import { RunningCommand } from '../test/support/command.js';
import { temporaryDirectory } from '../test/support/directories.js';
import { Member, startMember } from '../test/support/member.js';
import { freePorts } from '../test/support/ports.js';
import { etcdVersion, oracleServer, programAt } from '../test/support/programs.js';
import { repositoryRoot } from '../test/support/repository.js';
import { cpuSecondsOf, memoryOf } from './processes.js';

const { values } = parseArgs({
  options: {
    etcd: { type: 'string' },
    keys: { type: 'string', default: '1000000' },
    'value-bytes': { type: 'string', default: '256' },
  },
});
const etcd = values.etcd === undefined ? oracleServer() : programAt(values.etcd);
const keys = Number(values.keys);
const valueBytes = Number(values['value-bytes']);

const ETCD_FLAGS = ['--quota-backend-bytes=100000000000', '--max-wals=1'];
/** Long enough for everything. */
const TIMEOUT_MS = 3_600_000;
const PROBE_MS = 20;

interface Usage {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly peakMegabytes: number;
}

/** Looks at a process until `work` is done, or it ends. */
async function usageOf(pid: () => number | undefined, work: Promise<unknown>): Promise<Usage> {
  const startMs = performance.now();
  let [cpuSeconds, peakMegabytes] = [0, 0];
  let isOver = false;
  const over = work.finally(() => {
    isOver = true;
  });
  const look = (): void => {
    const process = pid();
    if (process === undefined) return;
    try {
      cpuSeconds = cpuSecondsOf(process);
      peakMegabytes = Math.max(peakMegabytes, memoryOf(process).peakMegabytes || 0);
    } catch {
      // It has just ended.
    }
  };
  while (!isOver) {
    look();
    await Promise.race([over, delay(PROBE_MS)]);
  }
  look();
  return { seconds: (performance.now() - startMs) / 1000, cpuSeconds, peakMegabytes };
}

function tell(what: string, { seconds, cpuSeconds, peakMegabytes }: Usage): void {
  console.log(
    `${what}: ${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of processor time, ` +
      `${Math.round(peakMegabytes)} MB of memory at most`,
  );
}

function isAlive(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const request = get({ port, path: '/livez', agent: false }, (response) => {
      response.resume().once('end', () => resolve(response.statusCode === 200));
    });
    request.once('error', () => resolve(false));
  });
}

/** The longest time without an answer to the probe, after the first one, until `work` is done. */
async function longestSilenceMs(port: number, work: Promise<unknown>): Promise<number> {
  let isOver = false;
  const over = work.finally(() => {
    isOver = true;
  });
  let answeredMs: number | undefined;
  let longestMs = 0;
  while (!isOver) {
    if (await isAlive(port)) {
      const nowMs = performance.now();
      longestMs = Math.max(longestMs, nowMs - (answeredMs ?? nowMs));
      answeredMs = nowMs;
    }
    await Promise.race([over, delay(PROBE_MS)]);
  }
  return longestMs;
}

async function measure(cleanup: CleanupList): Promise<void> {
  if (etcd === undefined) throw new Error('there is no etcd: name one with --etcd');
  const dataDirectory = join(temporaryDirectory(cleanup), 'data');
  const startEtcd = (directory: string): Promise<Member> =>
    startMember(cleanup, {
      program: etcd,
      dataDirectory: directory,
      flags: ETCD_FLAGS,
      readyTimeoutMs: TIMEOUT_MS,
    });
  const first = await startEtcd(dataDirectory);
  await fill(first, keys, valueBytes);
  const held = await holdingsAfter(first);
  const megabytes = statSync(join(dataDirectory, 'member', 'snap', 'db')).size / 1e6;
  console.log(
    `etcd ${etcdVersion(etcd)}: ${keys} keys of ${valueBytes} bytes, ${Math.round(megabytes)} MB`,
  );

  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const own = new Member({ dataDirectory, clientPort, peerPort, readyTimeoutMs: TIMEOUT_MS });
  cleanup.after(async () => void (await own.kill()));
  const started = own.start();
  const silence = longestSilenceMs(clientPort, started);
  tell('first start of kvorum', await usageOf(() => own.pid, started));
  console.log(`longest silence of /livez: ${Math.round(await silence)} ms`);
  const heldByOwn = await holdingsAfter(own);
  console.log(`the hash is ${heldByOwn.hash === held.hash ? 'the same' : 'ANOTHER ONE'}`);

  const command = join(repositoryRoot, 'bin', 'etcdutl');
  const migrating = new RunningCommand(command, [
    'migrate',
    '--data-dir',
    dataDirectory,
    '--to=etcd',
  ]);
  const ended = migrating.end();
  tell('way back', await usageOf(() => migrating.pid, ended));
  const { exitCode, stderr } = await ended;
  if (exitCode !== 0) throw new Error(stderr);
  const heldByEtcd = await holdingsAfter(await startEtcd(`${dataDirectory}-for-etcd`));
  console.log(`the hash is ${heldByEtcd.hash === held.hash ? 'the same' : 'ANOTHER ONE'}`);
}

const cleanup = new CleanupList();
try {
  await measure(cleanup);
} finally {
  await cleanup.run();
}
