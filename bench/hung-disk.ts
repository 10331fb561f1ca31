/** How long a member in 256 MiB bridges a disk that hangs, at a control plane's pace, and what Kubernetes notices. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startApiServer, startControllerManager } from '../test/kubernetes/support/api-server.js';
import type { KubernetesObject } from '../test/kubernetes/support/client.js';
import { waitUntil } from '../test/support/wait.js';
import { countFailures, hasFailed, quantileMs } from './call-log.js';
import { type Benchmark, FLAGS, type Options, optionsOf } from './command-line.js';
import { contendersOf } from './contenders.js';
import { departureOf, finishApiServer, kubernetesSubjects, Load } from './full-disk-clients.js';
import type { Measures } from './measures.js';
import { memoryOf, resetPeakMemory } from './processes.js';
import { runRounds } from './rounds.js';
import { main, record } from './run.js';
import { type Scene, type SceneOptions, startClient, withScene } from './sick-cluster.js';
import { type SteadyClient, write } from './steady-client.js';
import { runIsolated } from './surroundings/isolation.js';
import { FOR_DISKS } from './surroundings/requirements.js';

const LIMIT_BYTES = 256 * 2 ** 20;
/** At each member. With the API server's, they are about 200. */
const WRITES_PER_SECOND = 60;
const LEAD_IN_MS = 5000;
/** Longer than a server's timeout for a request and an election together. */
const OUT_OF_SERVICE_MS = 20_000;
/** Twice the time for which a controller manager tries to renew its lease. */
const STALL_MS = 20_000;
/** Enough for a controller manager to renew its lease, or to give up. */
const AFTER_STALL_MS = 12_000;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';
const LEASE = 'kube-controller-manager';

type Lease = KubernetesObject & { readonly spec: { readonly renewTime: string } };

interface Scenario {
  readonly name: string;
  readonly title: string;
  readonly scene: Pick<SceneOptions, 'role' | 'limitBytes'>;
  run(scene: Scene, longestHangMs: number): Promise<Measures>;
}

function startClients(scene: Scene): { own: SteadyClient; others: SteadyClient[] } {
  const { cluster, sick } = scene;
  return {
    own: startClient(scene, sick, WRITES_PER_SECOND),
    others: cluster.others(sick).map((member) => startClient(scene, member, WRITES_PER_SECOND)),
  };
}

/** The disk hangs until well after the member has gone out of service. An API server has all three endpoints. */
async function hangForGood(scene: Scene, longestHangMs: number): Promise<Measures> {
  const { cleanup, cluster, sick, sickDisk } = scene;
  const etcdServers = cluster.members.map(({ clientAddress }) => `http://${clientAddress}`);
  const { client } = await startApiServer(cleanup, { etcdServers });
  const loads = (await kubernetesSubjects(cleanup, client)).map((subject) => new Load(subject));
  for (const load of loads) await load.start(cleanup);
  const { own, others } = startClients(scene);
  await delay(LEAD_IN_MS);

  const { pid } = sick;
  assert.ok(pid !== undefined);
  resetPeakMemory(pid);
  const hungMs = performance.now();
  sickDisk.hang();
  const leftMs = await departureOf(sick, AbortSignal.timeout(Math.ceil(longestHangMs)));
  if (leftMs !== Infinity) await delay(OUT_OF_SERVICE_MS);
  const [atApiServer] = await Promise.all([
    finishApiServer(loads, leftMs),
    ...[own, ...others].map((each) => each.stop()),
  ]);

  const resumedMs = performance.now();
  sickDisk.resume();
  const serves = async () => !sick.isServing || (await write(sick.client).catch(() => false));
  await waitUntil('a write at the sick member', serves);
  const returnMs = performance.now() - resumedMs;

  const failedMs = Math.min(
    resumedMs,
    ...own.calls.filter(hasFailed).map(({ startMs }) => startMs),
  );
  const bridged = own.calls.filter(({ startMs }) => startMs < failedMs);
  return {
    ...atApiServer,
    bridgedSeconds: Math.max(0, failedMs - hungMs) / 1000,
    bridgedCallMs: quantileMs(bridged, 1),
    failedCalls: countFailures(
      'the others',
      others.flatMap(({ calls }) => calls),
    ),
    endedMembers: sick.isServing ? 0 : 1,
    ...(leftMs !== Infinity && { leftSeconds: (leftMs - hungMs) / 1000 }),
    ...(sick.isServing && {
      peakMegabytes: memoryOf(pid).peakMegabytes,
      returnSeconds: returnMs / 1000,
    }),
  };
}

/** The disk hangs for a while. The API server has only this member, and that has no memory limit, as under kubeadm. */
async function stall(scene: Scene): Promise<Measures> {
  const { cleanup, sick, sickDisk } = scene;
  const server = await startApiServer(cleanup, { etcdServers: [`http://${sick.clientAddress}`] });
  const manager = await startControllerManager(cleanup, server, '--leader-elect=true');
  const { metadata } = await server.client.get(`${LEASES}/${LEASE}`);
  const watch = await server.client.watch(cleanup, LEASES, metadata.resourceVersion);
  const { own } = startClients(scene);
  await delay(LEAD_IN_MS);
  assert.ok(manager.isRunning, `the controller manager has ended too early:\n${manager.output}`);

  sickDisk.hang();
  await delay(STALL_MS);
  sickDisk.resume();
  await delay(AFTER_STALL_MS);
  await own.stop();

  const renewalsMs = watch.events
    .filter(({ object }) => object.metadata.name === LEASE)
    .map(({ object }) => Date.parse((object as Lease).spec.renewTime));
  const pausesMs = renewalsMs.map((atMs, index) => (renewalsMs[index + 1] ?? Date.now()) - atMs);
  return {
    lostElections: manager.isRunning ? 0 : 1,
    ...(manager.isRunning && { renewalSeconds: Math.max(...pausesMs) / 1000 }),
    failures: countFailures('its own client', own.calls),
    calls: own.calls.length,
  };
}

const HUNG_DISK: Benchmark<Scenario> = {
  name: 'hung-disk',
  command: 'node dist/bench/hung-disk.js',
  help: `Shows what clients and Kubernetes notice of a disk that hangs. A member that does not leave gets its disk back
after --seconds. Needs root, kube-apiserver and kube-controller-manager. An interrupted run leaves three empty memory cgroups.

  --log                     print the end of the sick member's log`,
  takes: 'directories',
  rows: (['follower', 'leader'] as const).flatMap((role) => [
    {
      name: `${role}-for-good`,
      title: `the ${role}’s disk hangs for good`,
      scene: { role, limitBytes: LIMIT_BYTES },
      run: hangForGood,
    },
    {
      name: `${role}-for-a-while`,
      title: `the ${role}’s disk hangs for ${STALL_MS / 1000} s`,
      scene: { role },
      run: stall,
    },
  ]),
  defaults: { rounds: 1, seconds: 180 },
};

function readOptions(): Options<Scenario> & { log: boolean } {
  const parsed = parseArgs({
    options: { ...FLAGS, log: { type: 'boolean' } },
    allowPositionals: true,
  });
  return { ...optionsOf(HUNG_DISK, parsed), log: parsed.values.log === true };
}

function compare(options: ReturnType<typeof readOptions>): Promise<number> {
  const { kvorumFlags, settings, log } = options;
  const contenders = contendersOf(options);
  return record(options, {
    contenders,
    compare: (scenario, plan) =>
      runRounds(contenders, plan, (contender) =>
        withScene({ ...scenario.scene, contender, kvorumFlags }, (scene) =>
          scenario
            .run(scene, settings.durationMs)
            .finally(() => log && console.error(scene.sick.output)),
        ),
      ),
  });
}

await main(readOptions, (options) => runIsolated(FOR_DISKS, () => compare(options)));
