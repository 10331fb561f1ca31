/**
 * A conversion is killed at a random point, there and back: either program starts afterwards, with everything.
 * KVORUM_ETCD_ORACLE names another etcd than Debian's; KVORUM_TEST_LONG=1 does it a hundred times each way.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { cpuSecondsOf } from '../../../bench/processes.js';
import { isMarker } from '../../../src/server/member-marker.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { ownProgram } from '../../cli/member.js';
import { type Cleanup, CleanupList } from '../../support/cleanup.js';
import { RunningCommand } from '../../support/command.js';
import { Dice } from '../../support/dice.js';
import { removeDirectory, temporaryDirectory } from '../../support/directories.js';
import { Member, startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { missingProgramNotice, oracleServer } from '../../support/programs.js';
import { seed } from '../../support/seed.js';
import { isLong } from '../../support/size.js';
import { fill, killAtWork } from './load.js';
import { copyData, type Holdings, holdingsAfter, migrate, TIMEOUT_MS } from './support.js';

const KILLS = Number(process.env.KVORUM_TEST_KILLS ?? (isLong ? 100 : 1));
/** So many that most of a start is the conversion. */
const KEYS = isLong ? 60_000 : 3000;

const etcd = oracleServer();
const skip = etcd === undefined && missingProgramNotice('etcd');
const { file, arguments: leading } = ownProgram('etcdutl');

const startOwn = (cleanup: Cleanup, dataDirectory: string): Promise<Member> =>
  startMember(cleanup, { dataDirectory, readyTimeoutMs: TIMEOUT_MS });
const startEtcd = (cleanup: Cleanup, dataDirectory: string): Promise<Member> =>
  startMember(cleanup, {
    dataDirectory,
    readyTimeoutMs: TIMEOUT_MS,
    ...(etcd && { program: etcd }),
  });

describe(`a killed conversion (again with KVORUM_TEST_SEED=${seed})`, { skip }, () => {
  const cleanup = new CleanupList();
  const dice = new Dice(seed);
  let dir = '';
  let ofEtcd = '';
  let held: Holdings;

  /** A directory as etcd left it, for a test to change. */
  const copyOfEtcd = (): string => {
    const copy = join(dir, 'copy');
    removeDirectory(copy);
    copyData(ofEtcd, copy);
    return copy;
  };

  before(async () => {
    dir = temporaryDirectory(cleanup);
    ofEtcd = join(dir, 'of-etcd');
    const first = await startEtcd(cleanup, ofEtcd);
    await fill(first, KEYS);
    await killAtWork(first, dice, { calls: 300, largePerMille: 0 });
    held = await holdingsAfter(await startEtcd(cleanup, copyOfEtcd()));
  });
  after(() => cleanup.run());

  it(`on the way there leaves the directory to either program, ${KILLS} times`, async (test) => {
    const wholeMs = await cpuMsOfStart(copyOfEtcd(), Number.POSITIVE_INFINITY);
    let early = 0;
    for (let kill = 1; early < KILLS; kill++) {
      const dataDirectory = copyOfEtcd();
      await cpuMsOfStart(dataDirectory, dice.below(wholeMs));
      if (!isConverted(dataDirectory)) early++;
      // etcd comes first, unless the kill was so late that this member may have served.
      const isRetired = await isMarker(join(dataDirectory, 'member', 'snap', 'db'), nodeDisk);
      const starts = isRetired || dice.chance(isLong ? 50 : 0) ? [startOwn] : [startEtcd, startOwn];
      for (const start of starts) {
        assert.deepEqual(
          await holdingsAfter(await start(test, dataDirectory)),
          held,
          `kill ${kill}`,
        );
      }
    }
  });

  it(`on the way back leaves everything to kvorum, and the next ends, ${KILLS} times`, async (test) => {
    const output = `${copyOfEtcd()}-for-etcd`;
    const takeOver = async (): Promise<string> => {
      removeDirectory(output);
      const dataDirectory = copyOfEtcd();
      await (await startOwn(test, dataDirectory)).stop();
      return dataDirectory;
    };
    const command = [...leading, 'migrate', `--data-dir=${await takeOver()}`, '--to=etcd'];
    const wholeMs = await cpuMsOfReturn(command, output, Number.POSITIVE_INFINITY);
    let early = 0;
    for (let kill = 1; early < KILLS; kill++) {
      const dataDirectory = await takeOver();
      await cpuMsOfReturn(command, output, dice.below(wholeMs));
      if (!hasReturned(output)) {
        early++;
        const heldByOwn = await holdingsAfter(await startOwn(test, dataDirectory));
        assert.deepEqual(heldByOwn, held, `kill ${kill}`);
        await migrate(dataDirectory);
      }
      assert.deepEqual(await holdingsAfter(await startEtcd(test, output)), held, `kill ${kill}`);
    }
  });
});

/** Whether the result is in place. A later kill does not meet the conversion any more, so it does not count. */
const isConverted = (dataDirectory: string): boolean =>
  existsSync(join(dataDirectory, 'member', 'backend'));
const hasReturned = (output: string): boolean => existsSync(join(output, 'member'));

/** Starts this member and kills it so far into the conversion. Resolves to how far it came, at most to its end. */
async function cpuMsOfStart(dataDirectory: string, killAtMs: number): Promise<number> {
  const [clientPort = 0, peerPort = 0] = await freePorts(2);
  const member = new Member({ dataDirectory, clientPort, peerPort, readyTimeoutMs: TIMEOUT_MS });
  const started = member.start().catch(() => {});
  const usedMs = await useProcessor(() => member.pid, {
    hasBegun: () => member.output.includes('converting the database of an etcd'),
    hasEnded: () => isConverted(dataDirectory),
    untilMs: killAtMs,
  });
  await member.kill();
  await started;
  return usedMs;
}

/** The same for a command that writes a directory for etcd. */
async function cpuMsOfReturn(
  command: readonly string[],
  output: string,
  killAtMs: number,
): Promise<number> {
  const running = new RunningCommand(file, command);
  const ended = running.end();
  const usedMs = await useProcessor(() => running.pid, {
    hasBegun: () => existsSync(output),
    hasEnded: () => hasReturned(output),
    untilMs: killAtMs,
  });
  running.signal('SIGKILL');
  await ended;
  return usedMs;
}

/**
 * Waits until a process has used so much processor time for its work, which is the same point however busy the machine
 * is. Resolves to what it has used.
 */
async function useProcessor(
  pid: () => number | undefined,
  work: { hasBegun: () => boolean; hasEnded: () => boolean; untilMs: number },
): Promise<number> {
  let begunMs: number | undefined;
  let usedMs = 0;
  while (!work.hasEnded() && usedMs <= work.untilMs) {
    const process = pid();
    try {
      const nowMs = process === undefined ? 0 : 1000 * cpuSecondsOf(process);
      if (begunMs === undefined && work.hasBegun()) begunMs = nowMs;
      if (begunMs !== undefined) usedMs = Math.max(usedMs, nowMs - begunMs);
    } catch {
      // It has just ended.
    }
    await delay(1);
  }
  return usedMs;
}
