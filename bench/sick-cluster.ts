/** What `sick-member.ts`, `hung-disk.ts` and `scenes/` share. Use it only within `runIsolated`. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { Cluster } from '../test/cluster/support/cluster.js';
import type { ClusterMember } from '../test/cluster/support/cluster-member.js';
import { Container } from '../test/suites/soak/container.js';
import { type Cleanup, CleanupList } from '../test/support/cleanup.js';
import { removeDirectory } from '../test/support/directories.js';
import type { Program } from '../test/support/programs.js';
import { withoutTestDisk } from './cluster.js';
import { type Contender, flagsFor } from './contenders.js';
import { countAppliedTwice, read, SteadyClient, write } from './steady-client.js';
import { SlowDisk } from './surroundings/disk.js';
import { inGroup, type LinkEnd } from './surroundings/network.js';

const WARM_UP = { callersPerMember: 8, rounds: 100 };
const HEALTHY = { syncMs: 0, ioMs: 0, megabytesPerSecond: 0 };
/** Each member runs in a group of its own, from this id on. */
const FIRST_GROUP_ID = 60_001;

export type Role = 'leader' | 'follower';

export interface SceneOptions {
  readonly contender: Contender;
  readonly kvorumFlags: readonly string[];
  /** That of the sick member, before its trouble. */
  readonly role: Role;
  /** The memory of each member; default: no limit. */
  readonly limitBytes?: number;
}

/** Three fresh members, each on a disk of its own, and the one of them that gets into trouble. */
export interface Scene {
  readonly cleanup: Cleanup;
  readonly cluster: Cluster;
  readonly sick: ClusterMember;
  readonly sickDisk: SlowDisk;
}

const disks: SlowDisk[] = [];

/** Runs `work` on a warm cluster. @throws if a write was applied twice. */
export async function withScene<T>(
  options: SceneOptions,
  work: (scene: Scene) => Promise<T>,
): Promise<T> {
  const cleanup = new CleanupList();
  try {
    const cluster = await startCluster(cleanup, options);
    await warmUp(cluster);
    const sick = await (options.role === 'leader' ? cluster.waitForLeader() : cluster.follower());
    const sickDisk = disks[cluster.members.indexOf(sick)];
    assert.ok(sickDisk !== undefined);
    // A process that waits for its disk cannot be killed.
    cleanup.after(() => sickDisk.resume());
    const result = await work({ cleanup, cluster, sick, sickDisk });
    sickDisk.imitate(HEALTHY);
    for (const { name, client } of cluster.others(sick)) {
      const count = await countAppliedTwice(client);
      if (count > 0) throw new Error(`${name} has applied ${count} writes twice`);
    }
    return result;
  } finally {
    await cleanup.run();
  }
}

export function startClient(
  { cleanup }: Scene,
  { client }: ClusterMember,
  perSecond?: number,
): SteadyClient {
  const steady = new SteadyClient(client, perSecond);
  cleanup.after(() => steady.stop());
  return steady;
}

/** The program of the cluster's member at `index`, which {@link linkEndOf} can tell from the others. */
export function memberProgram(program: Program, index: number): Program {
  return inGroup(withoutTestDisk(program), FIRST_GROUP_ID + index);
}

export function linkEndOf({ cluster }: Pick<Scene, 'cluster'>, member: ClusterMember): LinkEnd {
  const groupId = FIRST_GROUP_ID + cluster.members.indexOf(member);
  return { groupId, peerPort: Number(new URL(member.peerUrl).port) };
}

async function startCluster(cleanup: Cleanup, options: SceneOptions): Promise<Cluster> {
  while (disks.length < 3) disks.push(await SlowDisk.mount());
  const paths = disks.map(({ directory }) => join(directory, 'data'));
  for (const path of paths) removeDirectory(path);
  return Cluster.start(cleanup, {
    size: 3,
    flags: flagsFor(options.contender, options.kvorumFlags),
    programs: paths.map((_, index) => programOf(cleanup, options, index)),
    memberFlags: paths.map((path) => [`--data-dir=${path}`]),
  });
}

function programOf(
  cleanup: Cleanup,
  { contender, limitBytes }: SceneOptions,
  index: number,
): Program {
  const program = memberProgram(contender.program, index);
  if (limitBytes === undefined) return program;
  const container = new Container(randomUUID(), limitBytes);
  cleanup.after(() => container.remove());
  return container.around(program);
}

async function warmUp({ members }: Cluster): Promise<void> {
  const callers = members.flatMap(({ client }) =>
    Array.from({ length: WARM_UP.callersPerMember }, async () => {
      for (let round = 0; round < WARM_UP.rounds; round++) {
        await write(client);
        await read(client);
      }
    }),
  );
  await Promise.all(callers);
}
