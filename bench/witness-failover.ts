/**
 * A control plane on two machines with a witness in MinIO. As under kubeadm, a machine is a member
 * and a kube-apiserver that uses only this member. The machines are lost in turn while ConfigMaps
 * are created on both: how long do writes pause, and is every acknowledged one still there?
 *
 *   npm run build && node dist/bench/witness-failover.js [--kills <n>]
 *
 * Of four losses, two take the leader. Two are a SIGKILL. In the other two the member is frozen
 * until the survivor writes again, so that it refuses no connection, as after a power failure.
 * minio and kube-apiserver must be on PATH.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { Maintenance } from '../src/proto/generated/etcdserverpb.js';
import { startMinio } from '../test/backup/s3-server.js';
import { Cluster } from '../test/cluster/support/cluster.js';
import type { ClusterMember } from '../test/cluster/support/cluster-member.js';
import { type ApiServer, startApiServer } from '../test/kubernetes/support/api-server.js';
import type { KubernetesClient, List } from '../test/kubernetes/support/client.js';
import { CleanupList } from '../test/support/cleanup.js';
import { findOnPath, missingProgramNotice } from '../test/support/programs.js';
import { waitUntil } from '../test/support/wait.js';
import { pairAt, serverWith, untilReady, untilState } from '../test/witness/pair.js';
import { median } from './measures.js';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
/** Writes begin at this interval, whether or not earlier ones are answered. */
const INTERVAL_MS = 100;
/** More than begin within a member's timeout for requests. */
const MAX_PENDING = 200;
/** Writes between two steps. */
const STEP_WRITES = 20;

const seconds = (durationMs: number): string => `${(durationMs / 1000).toFixed(2)} s`;

/** Creates ConfigMaps through one API server, also while that is down. */
class Writer {
  /** In the order of their answers. */
  readonly acknowledged: { readonly name: string; readonly atMs: number }[] = [];
  readonly #timer: NodeJS.Timeout;
  #count = 0;
  #pending = 0;

  constructor(prefix: string, client: KubernetesClient) {
    this.#timer = setInterval(() => {
      if (this.#pending < MAX_PENDING) void this.#create(client, `${prefix}-${this.#count++}`);
    }, INTERVAL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async progress(): Promise<void> {
    const wanted = this.acknowledged.length + STEP_WRITES;
    await waitUntil('more writes', () => this.acknowledged.length >= wanted);
  }

  /** The longest time between two answers, of which the second came after `startMs`. */
  longestPauseMs(startMs: number): number {
    const pauses = this.acknowledged.map(({ atMs }, index) =>
      atMs < startMs ? 0 : atMs - (this.acknowledged[index - 1]?.atMs ?? startMs),
    );
    return Math.max(...pauses);
  }

  async #create(client: KubernetesClient, name: string): Promise<void> {
    this.#pending++;
    const answer = await client.send('POST', CONFIG_MAPS, { metadata: { name } }).catch(() => {});
    if (answer?.status === 201) this.acknowledged.push({ name, atMs: performance.now() });
    this.#pending--;
  }
}

interface Machine {
  readonly member: ClusterMember;
  readonly apiServer: ApiServer;
  readonly writer: Writer;
}

/** Loses a machine and brings it back; resolves to the longest pause of the other one's writes. */
async function lose(lost: Machine, survivor: Machine, isFrozen: boolean): Promise<number> {
  const startMs = performance.now();
  if (isFrozen) lost.member.pause();
  await Promise.all([lost.apiServer.kill(), isFrozen || lost.member.kill()]);
  await untilState(survivor.member, 'alone');
  await survivor.writer.progress();
  await lost.member.kill();
  await lost.member.start();
  await untilState(survivor.member, 'ready');
  await survivor.writer.progress();
  const pauseMs = survivor.writer.longestPauseMs(startMs);
  await lost.apiServer.start();
  await lost.writer.progress();
  return pauseMs;
}

/** Resolves to the number of acknowledged writes. Both machines must have all of them. */
async function checkWrites(machines: readonly Machine[]): Promise<number> {
  const names = machines.flatMap(({ writer }) => writer.acknowledged.map(({ name }) => name));
  for (const { member, apiServer } of machines) {
    const { items } = await apiServer.client.get<List>(CONFIG_MAPS);
    const found = new Set(items.map(({ metadata }) => metadata.name));
    assert.deepEqual(
      names.filter((name) => !found.has(name)),
      [],
      `lost on ${member.name}`,
    );
  }
  return names.length;
}

async function run(cleanup: CleanupList, kills: number): Promise<void> {
  const minio = findOnPath('minio') ?? assert.fail(missingProgramNotice('minio'));
  const program = serverWith(await startMinio(cleanup, minio));
  const cluster = await Cluster.start(cleanup, { ...pairAt('s3://backups/witness'), program });
  const machines: Machine[] = [];
  for (const member of cluster.members) {
    const etcdServers = [`http://${member.clientAddress}`];
    const apiServer = await startApiServer(cleanup, { etcdServers });
    const writer = new Writer(member.name, apiServer.client);
    cleanup.after(() => writer.stop());
    machines.push({ member, apiServer, writer });
    await writer.progress();
  }
  const pausesMs: number[] = [];
  for (let kill = 0; kill < kills; kill++) {
    const [lost = assert.fail(), survivor = assert.fail()] =
      kill % 2 === 0 ? machines : machines.toReversed();
    const role = kill % 4 === 0 || kill % 4 === 3 ? 'leader' : 'follower';
    const isFrozen = kill % 2 === Math.floor(kill / 4) % 2;
    await makeLeader(cluster, (role === 'leader' ? lost : survivor).member);
    const pauseMs = await lose(lost, survivor, isFrozen);
    pausesMs.push(pauseMs);
    const how = `${lost.member.name}, the ${role}, ${isFrozen ? 'frozen' : 'killed'}`;
    const count = await checkWrites(machines);
    console.log(`${kill + 1}. ${how}: pause ${seconds(pauseMs)}; all ${count} writes are there`);
  }
  console.log(
    `pause: median ${seconds(median(pausesMs))}, longest ${seconds(Math.max(...pausesMs))}`,
  );
}

/** The survivor always leads, so without this only leaders would be lost. */
async function makeLeader(cluster: Cluster, member: ClusterMember): Promise<void> {
  await waitUntil(`${member.name} to lead`, async () => {
    const { leader } = await untilReady(cluster);
    if (leader === member) return true;
    const request = { targetId: member.id };
    await leader.client.call(Maintenance.methods.moveLeader, request).catch(() => {});
    return false;
  });
}

const { values } = parseArgs({ options: { kills: { type: 'string', default: '20' } } });
assert.match(values.kills, /^[1-9]\d*$/, '--kills takes a positive number');
const cleanup = new CleanupList();
try {
  await run(cleanup, Number(values.kills));
} finally {
  await cleanup.run();
}
