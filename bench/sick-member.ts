/**
 * What clients experience while one member of three is in trouble. As under kubeadm, each talks to one member only.
 *
 *   npm run build && node dist/bench/sick-member.js [--rows <pattern>] [--seconds <n>] <directory>…
 *
 * Each directory has the `etcd` of a server to judge. `--rows` is a regular expression for the troubles' titles, and
 * `--seconds` (8) the length of each trouble. It needs what `bench:surroundings` needs for its disks.
 */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { printLine } from './columns.js';
import { positive } from './command-line.js';
import { formatNumber } from './format.js';
import type { Call } from './full-disk-clients.js';
import { logErrors, type Role, type Scene, startClient, withScene } from './sick-cluster.js';
import { hasFailed } from './steady-client.js';
import { runIsolated } from './surroundings/isolation.js';
import { dropPacketsFrom } from './surroundings/network.js';
import { FOR_DISKS } from './surroundings/requirements.js';

/** The clients run for this long before the trouble. */
const LEAD_IN_MS = 1000;
const MOVE_PAUSE_MS = 500;
const KINDS = ['writes', 'reads'] as const;

type Place = 'that member' | 'the others' | 'all';

interface Trouble {
  readonly title: string;
  readonly role: Role;
  /** Whose clients the table shows. */
  readonly places: readonly Place[];
  begin(scene: Scene, durationMs: number): void | Promise<void>;
}

function slowFlush(role: Role, syncMs: number): Trouble {
  return {
    title: `the ${role}’s flush takes ${formatNumber(syncMs)} ms`,
    role,
    places: ['that member', 'the others'],
    begin: ({ sickDisk }) => sickDisk.imitate({ syncMs, ioMs: 0, megabytesPerSecond: 0 }),
  };
}

function lostLeader(how: string, begin: Trouble['begin']): Trouble {
  return { title: `the leader ${how}`, role: 'leader', places: ['the others'], begin };
}

/** Its peers learn nothing from their connections, which a mere kill would close. */
async function losePower({ cleanup, sick }: Scene): Promise<void> {
  assert.ok(sick.pid !== undefined);
  sick.pause();
  await dropPacketsFrom(cleanup, sick.pid);
  await sick.kill();
}

async function keepMovingLeader({ cluster }: Scene, durationMs: number): Promise<void> {
  const endMs = performance.now() + durationMs;
  for (; performance.now() < endMs; await delay(MOVE_PAUSE_MS)) {
    const index = cluster.members.indexOf(await cluster.waitForLeader());
    const next = cluster.members[(index + 1) % cluster.members.length];
    assert.ok(next !== undefined);
    await cluster.lead(next);
  }
}

const TROUBLES: readonly Trouble[] = [
  { title: 'none', role: 'leader', places: ['all'], begin: () => {} },
  slowFlush('follower', 300),
  slowFlush('leader', 300),
  slowFlush('follower', 4000),
  slowFlush('leader', 4000),
  lostLeader('is killed', ({ sick }) => sick.kill()),
  lostLeader('loses power', losePower),
  lostLeader('gets SIGTERM', ({ sick }) => sick.stop()),
  { title: 'move-leader, repeatedly', role: 'leader', places: ['all'], begin: keepMovingLeader },
];

/** A failed call counts with the time that it took. */
function describe(calls: readonly Call[]): string {
  const timesMs = calls.map(({ startMs, endMs }) => endMs - startMs).sort((a, b) => a - b);
  const cell = [0.5, 0.99, 1]
    .map((share) => formatNumber(timesMs[Math.ceil(timesMs.length * share) - 1]))
    .join(' / ');
  const failed = calls.filter(hasFailed).length;
  return failed === 0 ? cell : `${cell}, **${failed} of ${calls.length} failed**`;
}

/** Resolves to a cell for the writes and one for the reads, at each of the trouble's places. */
async function measure(scene: Scene, trouble: Trouble, directory: string): Promise<string[]> {
  const { cluster, sick } = scene;
  const others = cluster.others(sick).map((member) => startClient(scene, member));
  const own = startClient(scene, sick);
  const clients = { 'that member': [own], 'the others': others, all: [own, ...others] };
  await delay(LEAD_IN_MS);
  const beganMs = performance.now();
  await Promise.all([trouble.begin(scene, durationMs), delay(durationMs)]);
  await Promise.all(clients.all.map((client) => client.stop()));
  return trouble.places.flatMap((place) =>
    KINDS.map((kind) => {
      const calls = clients[place].flatMap((client) => client[kind]);
      logErrors(`${directory}, ${kind} at ${place}`, calls);
      return describe(calls.filter(({ endMs }) => endMs > beganMs));
    }),
  );
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rows: { type: 'string', default: '' }, seconds: { type: 'string', default: '8' } },
});
const durationMs = positive(values.seconds, '--seconds') * 1000;
const troubles = TROUBLES.filter(({ title }) => new RegExp(values.rows).test(title));
assert.ok(
  troubles.length > 0,
  `--rows matches none of: ${TROUBLES.map(({ title }) => title).join('; ')}`,
);
assert.ok(positionals.length > 0, 'name the directory of at least one etcd program');

await runIsolated(FOR_DISKS, async () => {
  printLine(['trouble', 'clients at', 'p50 / p99 / longest, ms', ...positionals]);
  printLine(['---', '---', '---', ...positionals.map(() => '--:')]);
  for (const trouble of troubles) {
    const { title, role, places } = trouble;
    const columns: string[][] = [];
    for (const directory of positionals)
      columns.push(
        await withScene({ directory, role }, (scene) => measure(scene, trouble, directory)),
      );
    const heads = places.flatMap((place) => KINDS.map((kind) => [place, kind]));
    for (const [line, head] of heads.entries())
      printLine([line === 0 ? title : '', ...head, ...columns.map((cells) => cells[line] ?? '')]);
  }
  return Number(process.exitCode ?? 0);
});
