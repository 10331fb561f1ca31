/**
 * How long a member in 256 MiB bridges a disk that hangs, at a control plane's pace, and what Kubernetes notices.
 *
 *   npm run build && node dist/bench/hung-disk.js [--rows <pattern>] [--seconds <n>] [--log] <directory>…
 *
 * Each directory has the `etcd` of a server to judge. `--rows` is a regular expression for the scenarios' titles. A member
 * that does not leave gets its disk back after `--seconds` (180). `--log` prints the end of its log. It needs what
 * `sick-member.ts` needs, and kube-apiserver and kube-controller-manager on PATH. An interrupted run leaves three empty
 * memory cgroups.
 */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startApiServer, startControllerManager } from '../test/kubernetes/support/api-server.js';
import type { KubernetesObject } from '../test/kubernetes/support/client.js';
import { waitUntil } from '../test/support/wait.js';
import { printLine } from './columns.js';
import { positive } from './command-line.js';
import { formatNumber } from './format.js';
import { type Call, departureOf, kubernetesSubjects, Load } from './full-disk-clients.js';
import { memoryOf, resetPeakMemory } from './processes.js';
import { logErrors, type Scene, startClient, withScene } from './sick-cluster.js';
import { hasFailed, type SteadyClient, write } from './steady-client.js';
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

/** Cells by the titles of their lines. */
type Column = Record<string, string>;
type Lease = KubernetesObject & { readonly spec: { readonly renewTime: string } };

const seconds = (durationMs: number): string => formatNumber(durationMs / 1000);
const longestMs = (calls: readonly Call[]): number =>
  calls.reduce((most, { startMs, endMs }) => Math.max(most, endMs - startMs), 0);

function describeFailures(title: string, calls: readonly Call[]): string {
  logErrors(title, calls);
  return `${calls.filter(hasFailed).length} of ${formatNumber(calls.length)}`;
}

function startClients(scene: Scene): { own: SteadyClient; others: SteadyClient[] } {
  const { cluster, sick } = scene;
  return {
    own: startClient(scene, sick, WRITES_PER_SECOND),
    others: cluster.others(sick).map((member) => startClient(scene, member, WRITES_PER_SECOND)),
  };
}

/** The disk hangs until well after the member has gone out of service. An API server has all three endpoints. */
async function hangForGood(scene: Scene): Promise<Column> {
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
  const { refusedMs } = await departureOf(sick, AbortSignal.timeout(longestHangMs));
  if (refusedMs !== Infinity) await delay(OUT_OF_SERVICE_MS);
  const [watches] = await Promise.all([
    Promise.all(loads.map((load) => load.finish())),
    ...[own, ...others].map((each) => each.stop()),
  ]);

  const resumedMs = performance.now();
  sickDisk.resume();
  const serves = async () => !sick.isServing || (await write(sick.client).catch(() => false));
  await waitUntil('a write at the sick member', serves);
  const returnMs = performance.now() - resumedMs;

  const failedMs = Math.min(...own.calls.filter(hasFailed).map(({ startMs }) => startMs));
  const bridged = own.calls.filter(({ startMs }) => startMs < failedMs);
  const atOthers = others.flatMap(({ calls }) => calls);
  const atApiServer = loads.flatMap(({ calls }) => calls);
  const afterwards = atApiServer.filter(({ startMs }) => startMs > refusedMs);
  const silent = watches.flat().filter(({ state }) => state === 'silent');
  return {
    'its own client is answered for, s':
      failedMs === Infinity ? 'all the time' : seconds(Math.max(0, failedMs - hungMs)),
    'longest call until then, s': seconds(longestMs(bridged)),
    'it leaves after, s': refusedMs === Infinity ? 'never' : seconds(refusedMs - hungMs),
    'peak memory, MB': sick.isServing ? formatNumber(memoryOf(pid).peakMegabytes) : 'has ended',
    'failed calls at the other members': describeFailures('the others', atOthers),
    'failed calls of the API server': describeFailures('the API server', atApiServer),
    'of those begun after it has left': describeFailures('afterwards', afterwards),
    'silent watches of the API server': `${silent.length} of ${watches.flat().length}`,
    'serves again after, s': sick.isServing ? seconds(returnMs) : 'has ended',
  };
}

/** The disk hangs for a while. The API server has only this member, and that has no memory limit, as under kubeadm. */
async function stall(scene: Scene): Promise<Column> {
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
    'the controller manager': manager.isRunning ? 'keeps its lease' : '**has ended**',
    'longest time between renewals, s': manager.isRunning ? seconds(Math.max(...pausesMs)) : '–',
    'failed calls of its own client': describeFailures('its own client', own.calls),
  };
}

const SCENARIOS = (['follower', 'leader'] as const).flatMap((role) => [
  { title: `the ${role}’s, for good`, role, run: hangForGood, limit: { limitBytes: LIMIT_BYTES } },
  { title: `the ${role}’s, for ${seconds(STALL_MS)} s`, role, run: stall, limit: {} },
]);

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rows: { type: 'string', default: '' },
    seconds: { type: 'string', default: '180' },
    log: { type: 'boolean' },
  },
});
const longestHangMs = Math.ceil(positive(values.seconds, '--seconds') * 1000);
const scenarios = SCENARIOS.filter(({ title }) => new RegExp(values.rows).test(title));
assert.ok(
  scenarios.length > 0,
  `--rows matches none of: ${SCENARIOS.map(({ title }) => title).join('; ')}`,
);
assert.ok(positionals.length > 0, 'name the directory of at least one etcd program');

await runIsolated(FOR_DISKS, async () => {
  printLine(['the disk that hangs', 'measure', ...positionals]);
  printLine(['---', '---', ...positionals.map(() => '--:')]);
  for (const { title, role, run, limit } of scenarios) {
    const columns: Column[] = [];
    for (const directory of positionals) {
      console.error(`${title}: ${directory}`);
      const column = await withScene({ directory, role, ...limit }, (scene) =>
        run(scene).finally(() => values.log && console.error(scene.sick.output)),
      );
      columns.push(column);
    }
    for (const [line, measure] of Object.keys(columns[0] ?? {}).entries())
      printLine([line === 0 ? title : '', measure, ...columns.map((each) => each[measure] ?? '')]);
  }
  return Number(process.exitCode ?? 0);
});
