/** What clients experience while one member of three is in trouble. As under kubeadm, each talks to one member only. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { CleanupList } from '../test/support/cleanup.js';
import { countFailures, quantileMs } from './call-log.js';
import { type Benchmark, FLAGS, type Options, optionsOf } from './command-line.js';
import { contendersOf } from './contenders.js';
import { formatNumber } from './format.js';
import type { Measures } from './measures.js';
import { runRounds } from './rounds.js';
import { main, record } from './run.js';
import { linkEndOf, type Role, type Scene, startClient, withScene } from './sick-cluster.js';
import type { SteadyClient } from './steady-client.js';
import { runIsolated } from './surroundings/isolation.js';
import { dropBetween, dropPacketsFrom } from './surroundings/network.js';
import { FOR_SICK_MEMBER } from './surroundings/requirements.js';

/** The clients run for this long before the trouble. */
const LEAD_IN_MS = 1000;
const MOVE_PAUSE_MS = 500;
/** With a wrong MTU, larger packets are lost. Every write of the clients is larger. */
const PASSING_BYTES = 1400;

interface Trouble {
  readonly name: string;
  readonly title: string;
  readonly role: Role;
  /** What becomes of the member. The calls at a lost one do not count, and those at one without a working link are shown apart. */
  readonly member: 'healthy' | 'slow' | 'lost' | 'unlinked';
  begin(scene: Scene, durationMs: number): void | Promise<void>;
}

function slowFlush(role: Role, syncMs: number): Trouble {
  return {
    name: `${role}-${syncMs}ms`,
    title: `the ${role}’s flush takes ${formatNumber(syncMs)} ms`,
    role,
    member: 'slow',
    begin: ({ sickDisk }) => sickDisk.imitate({ syncMs, ioMs: 0, megabytesPerSecond: 0 }),
  };
}

function lostLeader(name: string, how: string, begin: Trouble['begin']): Trouble {
  return {
    name: `leader-${name}`,
    title: `the leader ${how}`,
    role: 'leader',
    member: 'lost',
    begin,
  };
}

/** Its peers learn nothing from their connections, which a mere kill would close. */
async function losePower({ cleanup, sick }: Scene): Promise<void> {
  assert.ok(sick.pid !== undefined);
  sick.pause();
  await dropPacketsFrom(cleanup, sick.pid);
  await sick.kill();
}

async function cutFromLeader(scene: Scene): Promise<void> {
  const leader = linkEndOf(scene, await scene.cluster.waitForLeader());
  await dropBetween(scene.cleanup, linkEndOf(scene, scene.sick), [leader]);
}

async function dropLargePackets(scene: Scene): Promise<void> {
  const others = scene.cluster.others(scene.sick).map((member) => linkEndOf(scene, member));
  await dropBetween(scene.cleanup, linkEndOf(scene, scene.sick), others, PASSING_BYTES);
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
  { name: 'none', title: 'none', role: 'leader', member: 'healthy', begin: () => {} },
  slowFlush('follower', 300),
  slowFlush('leader', 300),
  slowFlush('follower', 4000),
  slowFlush('leader', 4000),
  lostLeader('killed', 'is killed', ({ sick }) => sick.kill()),
  lostLeader('loses-power', 'loses power', losePower),
  lostLeader('stopped', 'gets SIGTERM', ({ sick }) => sick.stop()),
  {
    name: 'link-cut',
    title: 'the link between the leader and a follower is cut',
    role: 'follower',
    member: 'healthy',
    begin: cutFromLeader,
  },
  {
    name: 'leader-wrong-mtu',
    title: 'the leader has a wrong MTU',
    role: 'leader',
    member: 'unlinked',
    begin: dropLargePackets,
  },
  {
    name: 'move-leader',
    title: 'move-leader, repeatedly',
    role: 'leader',
    member: 'healthy',
    begin: keepMovingLeader,
  },
];

const SICK_MEMBER: Benchmark<Trouble> = {
  name: 'sick-member',
  command: 'node dist/bench/sick-member.js',
  help: 'Shows what clients experience while one member of three is in trouble for --seconds. Needs root.\n',
  takes: 'directories',
  rows: TROUBLES,
  defaults: { rounds: 5, seconds: 8 },
};

async function measure(scene: Scene, trouble: Trouble, durationMs: number): Promise<Measures> {
  const { cluster, sick } = scene;
  const others = cluster.others(sick).map((member) => startClient(scene, member));
  const own = startClient(scene, sick);
  const all = [own, ...others];
  await delay(LEAD_IN_MS);
  const beganMs = performance.now();
  // The links must work again before the scene checks the members' keys.
  const cleanup = new CleanupList();
  try {
    await Promise.all([trouble.begin({ ...scene, cleanup }, durationMs), delay(durationMs)]);
    await Promise.all(all.map((client) => client.stop()));
  } finally {
    await cleanup.run();
  }

  const during = (clients: readonly SteadyClient[], kind: 'writes' | 'reads' | 'calls') =>
    clients.flatMap((client) => client[kind]).filter(({ endMs }) => endMs > beganMs);
  const healthy = trouble.member === 'healthy' ? all : others;
  const calls = during(trouble.member === 'slow' ? all : healthy, 'calls');
  const ownCalls = during([own], 'calls');
  return {
    ...(trouble.member === 'slow' && {
      sickWriteP50Ms: quantileMs(during([own], 'writes'), 0.5),
      sickReadP50Ms: quantileMs(during([own], 'reads'), 0.5),
    }),
    writeP50Ms: quantileMs(during(healthy, 'writes'), 0.5),
    writeP99Ms: quantileMs(during(healthy, 'writes'), 0.99),
    readP50Ms: quantileMs(during(healthy, 'reads'), 0.5),
    readP99Ms: quantileMs(during(healthy, 'reads'), 0.99),
    longestCallMs: quantileMs(calls, 1),
    failures: countFailures('the clients', calls),
    calls: calls.length,
    ...(trouble.member === 'unlinked' && {
      sickFailures: countFailures('the client of that member', ownCalls),
      sickCalls: ownCalls.length,
    }),
  };
}

function compare(options: Options<Trouble>): Promise<number> {
  const { kvorumFlags, settings } = options;
  const contenders = contendersOf(options);
  return record(options, {
    contenders,
    compare: (trouble, plan) =>
      runRounds(contenders, plan, (contender) =>
        withScene({ contender, kvorumFlags, role: trouble.role }, (scene) =>
          measure(scene, trouble, settings.durationMs),
        ),
      ),
  });
}

await main(
  () => optionsOf(SICK_MEMBER, parseArgs({ options: FLAGS, allowPositionals: true })),
  (options) => runIsolated(FOR_SICK_MEMBER, () => compare(options)),
);
