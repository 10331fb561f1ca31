/**
 * A cluster of three is lost under load, and its standby takes over: what is missing, and how long
 * it takes until the first write.
 *
 *   npm run build && node dist/bench/standby.js [--megabytes <n>] [--value-bytes <n>] [--url <url>]
 *
 * Without --url the backup is in a directory. TMPDIR chooses the disk; it needs ten times the data.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { assertAsKnown, type Write, writeUntilGone } from '../test/backup/known-writes.js';
import { connect, etcdutl, followedRevision, untilSaved } from '../test/backup/saved.js';
import { CleanupList } from '../test/support/cleanup.js';
import { RunningCommand } from '../test/support/command.js';
import { temporaryDirectory } from '../test/support/directories.js';
import { type Member, startMember } from '../test/support/member.js';
import { freePorts } from '../test/support/ports.js';
import { repositoryRoot } from '../test/support/repository.js';
import { runJob } from './load/run-job.js';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '1000' },
    'value-bytes': { type: 'string', default: '4000' },
    url: { type: 'string' },
  },
});
const valueBytes = Number(values['value-bytes']);
const keys = Math.round((Number(values.megabytes) * 1e6) / valueBytes);

const TIMEOUT_MS = 3_600_000;
const QUOTA = '--quota-backend-bytes=100000000000';
const WRITERS = 15;
const LOAD_MS = 15_000;

const seconds = (durationMs: number): string => `${(durationMs / 1000).toFixed(1)} s`;

async function startCluster(cleanup: CleanupList, url: string): Promise<Member[]> {
  const ports = await freePorts(3);
  const members = ports.map((port) => `m${port}=http://127.0.0.1:${port}`).join();
  const flags = [`--initial-cluster=${members}`, `--backup-url=${url}`, QUOTA];
  return Promise.all(
    ports.map((peerPort) => startMember(cleanup, { name: `m${peerPort}`, peerPort, flags })),
  );
}

async function fill({ clientPort, pid = 0 }: Member): Promise<void> {
  await runJob(
    {
      kind: 'unary',
      port: clientPort,
      serverPid: pid,
      profile: false,
      connections: 8,
      streams: 8,
      limit: { requests: keys },
      workload: { kind: 'put', prefix: '/filled/', keys, valueBytes },
    },
    TIMEOUT_MS,
  );
}

async function run(cleanup: CleanupList): Promise<void> {
  const url = values.url ?? pathToFileURL(temporaryDirectory(cleanup)).href;
  const members = await startCluster(cleanup, url);
  const first = members[0] ?? assert.fail();
  const client = connect(cleanup, first);
  await fill(first);
  const filled = await client.put('filled', 'yes');
  await untilSaved(url, filled, undefined, process.env);

  const dataDirectory = temporaryDirectory(cleanup);
  const followMs = Date.now();
  const argv = [join(repositoryRoot, 'bin/kvorum'), 'backup', 'follow', url];
  const follower = new RunningCommand(process.execPath, [...argv, `--data-dir=${dataDirectory}`]);
  cleanup.after(() => follower.signal('SIGKILL'));
  await follower.waitForError('the standby has all that is saved', TIMEOUT_MS);
  console.log(
    `${keys} keys of ${valueBytes} B; the standby has them after ${seconds(Date.now() - followMs)}`,
  );

  const history: Write[] = [];
  const writing = Array.from({ length: WRITERS }, (_, writer) =>
    writeUntilGone(connect(cleanup, members[writer % 3] ?? first), `/load/${writer}`, history, 0),
  );
  await delay(LOAD_MS);
  const lostMs = Date.now();
  const followed = followedRevision(dataDirectory);
  await Promise.all([...members.map((member) => member.kill()), ...writing]);
  const missingMs = (revision: number): number =>
    lostMs - (history.find((write) => (write.revision ?? 0) > revision)?.sentMs ?? lostMs);
  const rate = Math.round(history.length / (LOAD_MS / 1000));
  console.log(`lost at ${rate} puts/s, with the standby ${seconds(missingMs(followed))} behind`);

  const promoteMs = Date.now();
  const { stdout, stderr } = await etcdutl('backup', 'promote', url, `--data-dir=${dataDirectory}`);
  const revision = Number(/holds revision (\d+)/.exec(stdout)?.[1] ?? assert.fail(stderr));
  const startMs = Date.now();
  const promoted = await startMember(cleanup, {
    dataDirectory,
    flags: [QUOTA],
    readyTimeoutMs: TIMEOUT_MS,
  });
  const next = connect(cleanup, promoted);
  await next.put('first', 'write');
  const endMs = Date.now();
  assertAsKnown((await next.range('/load/')).kvs, history, revision);
  console.log(`missing: the last ${seconds(missingMs(revision))}`);
  console.log(
    `first write after ${seconds(endMs - promoteMs)}: promotion ${seconds(startMs - promoteMs)} ` +
      `(5 s of it watching the backup), start ${seconds(endMs - startMs)}`,
  );
}

const cleanup = new CleanupList();
try {
  await run(cleanup);
} finally {
  await cleanup.run();
}
