import assert from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { errorText } from '../../../src/base/errors.js';
import { Maintenance } from '../../../src/proto/generated/etcdserverpb.js';
import { OUT_OF_SERVICE } from '../../../src/server/index.js';
import { Dice } from '../../support/dice.js';
import { EtcdClient } from '../../support/etcd-client.js';
import { GrpcError } from '../../support/grpc.js';
import { waitUntil } from '../../support/wait.js';
import { ClusterLoad } from './cluster-load.js';
import { clusterSizes, MIB } from './limits.js';
import { SmallMachine } from './machine.js';
import type { SoakOptions } from './soak.js';

const MINUTE_MS = 60_000;
const WRITERS_PER_MEMBER = 6;
const PAUSE_AFTER_REFUSAL_MS = 250;
/** The other program takes 4 MiB a second, but never the last 32 MiB. */
const TAKING = { stepBytes: MIB, intervalMs: 250, leftBytes: 32 * MIB };
/** A member may have to free space, and then to receive a snapshot. */
const SETTLING_PATIENCE_MS = 3 * MINUTE_MS;

const KINDS = [
  'puts',
  'compactions',
  'reads',
  'local reads',
  'renewals',
  'snapshots',
  'defrags',
  'leader moves',
] as const;
type Kind = (typeof KINDS)[number];

/** A member as its clients see it. The counts are those of the current minute. */
interface Site {
  readonly machine: SmallMachine;
  readonly client: EtcdClient;
  readonly done: Map<Kind, number>;
  readonly failed: Map<Kind, number>;
  mostEntriesBehind: number;
  /** How often it has left service while the other program had its space. */
  excusedLeaves: number;
  isSqueezed: boolean;
}

const add = <Key>(counts: Map<Key, number>, key: Key): unknown =>
  counts.set(key, (counts.get(key) ?? 0) + 1);
const listed = (counts: Map<string, number>): string[] =>
  [...counts.keys()].sort().map((what) => `  ${counts.get(what)} ${what}`);

/** By its log: how often the member has left service, and whether it has not returned. */
function serviceOf({ machine }: Site): { leaves: number; isOut: boolean } {
  const log = readFileSync(machine.logPath, 'utf8');
  const count = (text: string): number => log.split(text).length - 1;
  const leaves = count(`"msg":"${OUT_OF_SERVICE}`);
  return { leaves, isOut: leaves > count('"msg":"this member is in service again') };
}

/** Three unequal members, whose clients write faster than space is freed. Nobody restarts one, or disarms an alarm. */
export class ClusterSoak {
  readonly machines: readonly SmallMachine[];
  /** Set by {@link remove}. */
  summary = '';
  readonly #options: SoakOptions;
  readonly #sites: readonly Site[];
  readonly #dice: Dice;
  readonly #load: ClusterLoad;
  readonly #end = new AbortController();
  /** By kind and error: those of this minute, and all with the successes. */
  readonly #refusals = new Map<string, number>();
  readonly #totals = new Map<string, number>();
  #startMs = performance.now();
  #phase = 'the first writes';

  constructor(options: SoakOptions) {
    this.#options = options;
    this.#dice = new Dice(options.seed);
    this.#load = new ClusterLoad(options.liveBytes, new Dice(`requests ${options.seed}`));
    this.machines = clusterSizes(options.liveBytes).map(
      (sizes, index) =>
        new SmallMachine(options.directory, {
          ...sizes,
          name: `m${index + 1}`,
          clientPort: 2379 + 10 * index,
        }),
    );
    this.#sites = this.machines.map((machine) => ({
      machine,
      client: new EtcdClient(machine.clientAddress),
      done: new Map(),
      failed: new Map(),
      mostEntriesBehind: 0,
      excusedLeaves: 0,
      isSqueezed: false,
    }));
    setMaxListeners(100, this.#end.signal);
  }

  get position(): string {
    return `minute ${((performance.now() - this.#startMs) / MINUTE_MS).toFixed(1)}, in ${this.#phase}`;
  }

  async run(): Promise<void> {
    const failures = this.machines.map(({ failure, options }) =>
      failure.catch((error: unknown) => assert.fail(`${options.name}: ${errorText(error)}`)),
    );
    await Promise.race([...failures, this.#run()]);
  }

  async remove(): Promise<void> {
    this.#end.abort();
    // Before the kills, whose errors say nothing.
    this.summary = [this.#takeReport(), 'In all:', ...listed(this.#totals)].join('\n');
    await Promise.all(this.machines.map((machine) => machine.remove()));
  }

  async #run(): Promise<void> {
    await this.#begin();
    this.#phase = 'the load';
    this.#startMs = performance.now();
    const loops = Promise.all([
      ...this.#sites.flatMap((site) => this.#startClients(site)),
      this.#repeat([20_000, MINUTE_MS], () => this.#moveLeader()),
      this.#repeat([1000, 1000], () => this.#noteLags()),
      this.#repeat([0, 0], () => this.#restAndTakeSpace()),
    ]);
    await Promise.race([loops, this.#judgeMinutes()]);
    this.#phase = 'the last checks';
    this.#end.abort();
    const hung = delay(SETTLING_PATIENCE_MS).then(() => assert.fail('a request does not end'));
    await Promise.race([loops, hung]);
    await this.#judgeEnd();
  }

  async #begin(): Promise<void> {
    const peers = this.machines.map(
      ({ options }) => `${options.name}=http://127.0.0.1:${options.clientPort + 1}`,
    );
    const start = { bin: this.#options.bin, flags: [`--initial-cluster=${peers.join(',')}`] };
    await Promise.all(this.machines.map((machine) => machine.start(start)));
    const deadlineMs = performance.now() + 10 * MINUTE_MS;
    await Promise.all(
      Array.from({ length: WRITERS_PER_MEMBER }, () => this.#sites)
        .flat()
        .map(async (site) => {
          while (!this.#load.hasAllKeys && performance.now() < deadlineMs) await this.#write(site);
        }),
    );
    assert.ok(this.#load.hasAllKeys, 'the cluster does not take its data');
    await this.#load.grant(this.#dice.oneOf(this.#sites).client);
    console.log(`\nRequests are shown as done/failed.\n${this.#takeReport()}`);
  }

  #startClients(site: Site): Promise<void>[] {
    const [load, { client }] = [this.#load, site];
    // On the same connection, an unread snapshot could hold up the other responses.
    const reader = new EtcdClient(site.machine.clientAddress);
    const every = (longestMs: number, kind: Kind, request: () => Promise<unknown>): Promise<void> =>
      this.#repeat([longestMs / 10, longestMs], () => this.#count(site, kind, request()));
    return [
      ...Array.from({ length: WRITERS_PER_MEMBER }, () =>
        this.#repeat([0, 0], () => this.#write(site)),
      ),
      every(1000, 'reads', () => load.read(client, false)),
      every(1000, 'local reads', () => load.read(client, true)),
      every(1000, 'renewals', () => load.renew(client)),
      every(40_000, 'snapshots', () => load.readSnapshot(reader, this.#end.signal)),
      every(90_000, 'defrags', () => client.call(Maintenance.methods.defragment, {})),
    ];
  }

  async #write(site: Site): Promise<void> {
    const load = this.#load;
    if (load.isCompactionDue) await this.#count(site, 'compactions', load.compact(site.client));
    await this.#count(site, 'puts', load.put(site.client));
  }

  /** Those of the members that are in service. */
  async #statuses() {
    const answers = this.#sites.map((site) =>
      site.client.call(Maintenance.methods.status, {}).then(
        (status) => [{ site, ...status }],
        (error: unknown) => {
          const { leaves, isOut } = serviceOf(site);
          // The client may not have connected again yet.
          if (isOut || leaves > 0) return [];
          throw error;
        },
      ),
    );
    return (await Promise.all(answers)).flat();
  }

  async #moveLeader(): Promise<void> {
    const statuses = await this.#statuses();
    const { site } = statuses.find(({ header, leader }) => header?.memberId === leader) ?? {};
    const others = statuses.filter((status) => status.site !== site);
    // An election is changing the leader already.
    if (site === undefined || others.length === 0) return;
    const targetId = this.#dice.oneOf(others).header?.memberId ?? 0n;
    await this.#count(
      site,
      'leader moves',
      site.client.call(Maintenance.methods.moveLeader, { targetId }),
    );
  }

  async #noteLags(): Promise<void> {
    const statuses = await this.#statuses();
    const newest = Math.max(...statuses.map(({ raftAppliedIndex }) => raftAppliedIndex));
    for (const { site, raftAppliedIndex } of statuses)
      site.mostEntriesBehind = Math.max(site.mostEntriesBehind, newest - raftAppliedIndex);
    this.#judgeService();
  }

  #judgeService(): void {
    for (const site of this.#sites) {
      const { leaves } = serviceOf(site);
      if (site.isSqueezed) site.excusedLeaves = leaves;
      assert.ok(
        leaves === site.excusedLeaves,
        `${site.machine.options.name} has left service for load alone`,
      );
    }
  }

  /** Puts may be refused for as long as the other program has the space, so their progress is judged while it rests. */
  async #restAndTakeSpace(): Promise<void> {
    // The first minute may be needed to recover.
    await this.#pause(MINUTE_MS);
    const puts = this.#totals.get('puts');
    if (!(await this.#pause(MINUTE_MS))) return;
    assert.ok(this.#totals.get('puts') !== puts, 'no put has succeeded for a minute');
    const chosen = this.#dice.distinct(this.#dice.oneOf([1, 1, 2, 3]), this.machines.length);
    const machines = this.machines.filter((_, index) => chosen.includes(index));
    console.log(
      `${this.position}: another program takes space from ${machines.map(({ options }) => options.name).join(', ')}`,
    );
    for (const site of this.#sites) site.isSqueezed = machines.includes(site.machine);
    const endMs = performance.now() + this.#dice.between(MINUTE_MS, 2 * MINUTE_MS);
    while (performance.now() < endMs && (await this.#pause(TAKING.intervalMs))) {
      for (const { volume } of machines) {
        if (volume.readFreeBytes() >= TAKING.leftBytes + TAKING.stepBytes)
          volume.take(TAKING.stepBytes);
      }
    }
    this.#judgeService();
    for (const site of this.#sites) site.isSqueezed = false;
    for (const { volume } of machines) volume.giveBack();
    console.log(`${this.position}: it gives the space back`);
  }

  async #judgeMinutes(): Promise<void> {
    const serving = (kind: Kind): number => this.#sites.filter(({ done }) => done.has(kind)).length;
    for (let minute = 1; minute <= this.#options.minutes; minute++) {
      await delay(MINUTE_MS);
      for (const site of this.#sites) {
        const isExcused = site.isSqueezed || serviceOf(site).isOut;
        assert.ok(
          site.done.has('local reads') || isExcused,
          'a member has served no local read for a minute',
        );
      }
      // One member may be behind, or out of service.
      for (const kind of ['reads', 'renewals'] as const) {
        assert.ok(serving(kind) >= 2, `two members have served no ${kind} for a minute`);
      }
      console.log(this.#takeReport());
    }
    await delay((this.#options.minutes % 1) * MINUTE_MS);
  }

  async #judgeEnd(): Promise<void> {
    for (const site of this.#sites) {
      await waitUntil(
        `${site.machine.options.name} to take a put`,
        () => this.#count(site, 'puts', this.#load.put(site.client)),
        SETTLING_PATIENCE_MS,
      );
    }
    const hashes: string[] = [];
    for (const { client } of this.#sites) {
      await waitUntil(
        'the alarms to clear',
        async () => (await client.call(Maintenance.methods.alarm, {})).alarms.length === 0,
      );
      await this.#load.verify(client);
      const { hash, compactRevision, header } = await client.call(Maintenance.methods.hashKv, {});
      hashes.push(`${hash} from ${compactRevision} to ${header?.revision}`);
    }
    assert.ok(new Set(hashes).size === 1, `the hashes differ: ${hashes.join(', ')}`);
  }

  /** Resolves to whether the request has succeeded. */
  async #count(site: Site, kind: Kind, request: Promise<unknown>): Promise<boolean> {
    try {
      await request;
      add(site.done, kind);
      add(this.#totals, kind);
      return true;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      const what = `${kind} failed: ${error.details.replace(/(?<=Deadline exceeded).*/, '').replace(/\d[\d.]*/g, 'N')}`;
      add(site.failed, kind);
      for (const counts of [this.#refusals, this.#totals]) add(counts, what);
      await delay(PAUSE_AFTER_REFUSAL_MS);
      return false;
    }
  }

  #takeReport(): string {
    const lines = [this.position];
    for (const site of this.#sites) {
      const { machine, done, failed } = site;
      const { leastFreeBytes, memoryBytes } = machine.takePeaks();
      const counts = KINDS.map((kind) => `${kind} ${done.get(kind) ?? 0}/${failed.get(kind) ?? 0}`);
      lines.push(
        `  ${machine.options.name}: left service ${serviceOf(site).leaves} times, least free ${Math.floor(leastFreeBytes / MIB)} MiB, memory ${Math.round(memoryBytes / MIB)} MiB,` +
          ` entries behind ${site.mostEntriesBehind}; ${counts.join(', ')}`,
      );
      done.clear();
      failed.clear();
      site.mostEntriesBehind = 0;
    }
    lines.push(...listed(this.#refusals));
    this.#refusals.clear();
    return lines.join('\n');
  }

  async #repeat(pauseMs: [from: number, to: number], step: () => Promise<unknown>): Promise<void> {
    while (await this.#pause(this.#dice.between(...pauseMs))) {
      // If a member has ended, its machine's report says more, and follows at once.
      await step().catch((error: unknown) => delay(1000).then(() => Promise.reject(error)));
    }
  }

  /** Resolves to false when the load ends. */
  #pause(durationMs: number): Promise<boolean> {
    return delay(durationMs, true, { signal: this.#end.signal }).catch(() => false);
  }
}
