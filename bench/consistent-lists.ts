/**
 * Consistent lists of a quiet resource through a real kube-apiserver, while other keys are written.
 *
 *   npm run build && node dist/bench/consistent-lists.js [--rounds <n>] <directory with an etcd> ...
 *
 * Each server has an API server of its own. They take turns, in which the others are stopped.
 */
import { resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { KV } from '../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../test/support/cleanup.js';
import { programAt } from '../test/support/programs.js';
import { startTimedApiServer, type TimedApiServer } from './api-server.js';
import { callMethod } from './call.js';
import { watchChildren } from './children.js';
import { LoadConnection } from './load/connection.js';
import { median } from './measures.js';
import { exactCpuMsOf } from './processes.js';
import { BenchServer } from './server.js';

const PATH = '/api/v1/namespaces/default/configmaps';
const OBJECTS = 10;
const WARMUP_LISTS = 3000;
/** After a stop, the timers of both processes are overdue. */
const SETTLE_MS = 250;

interface Load {
  readonly title: string;
  readonly lists: number;
  /** From the start of one list to that of the next. Without it, each waits for the one before it. */
  readonly periodMs?: number;
}

const LOADS: readonly Load[] = [
  { title: 'in a row', lists: 15 },
  { title: 'isolated, 4 a second', lists: 8, periodMs: 250 },
  { title: '100 a second', lists: 200, periodMs: 10 },
];

const FIGURES = {
  medianMs: 'p50, ms',
  serverCpuMs: 'CPU per list: the server, ms',
  apiCpuMs: 'the API server, ms',
  cpuMs: 'both, ms',
};
type Figures = Record<keyof typeof FIGURES, number>;

class Party {
  readonly rounds = new Map<Load, Figures[]>(LOADS.map((load) => [load, []]));
  readonly #server: BenchServer;
  readonly #api: TimedApiServer;
  readonly #writer: LoadConnection;

  private constructor(server: BenchServer, api: TimedApiServer, writer: LoadConnection) {
    this.#server = server;
    this.#api = api;
    this.#writer = writer;
  }

  static async start(directory: string): Promise<Party> {
    const program = programAt(resolve(directory, 'etcd'));
    const server = await BenchServer.start(
      { name: 'etcd', title: directory, program },
      { flags: ['--watch-progress-notify-interval=5s'] },
    );
    const api = await startTimedApiServer(cleanup, server.clientPort);
    for (let at = 0; at < OBJECTS; at++)
      await api.call('POST', PATH, { metadata: { name: `map${at}` }, data: { is: 'quiet' } });
    const party = new Party(server, api, await LoadConnection.open(server.clientPort));
    await party.#measure({ title: 'warm-up', lists: WARMUP_LISTS, periodMs: 5 });
    party.#signal('SIGSTOP');
    return party;
  }

  async takeTurn(load: Load): Promise<void> {
    this.#signal('SIGCONT');
    await setTimeout(SETTLE_MS);
    this.rounds.get(load)?.push(await this.#measure(load));
    this.#signal('SIGSTOP');
  }

  async remove(): Promise<void> {
    process.kill(this.#server.pid, 'SIGCONT');
    this.#writer.close();
    await this.#server.remove();
  }

  #signal(signal: NodeJS.Signals): void {
    for (const { pid } of [this.#server, this.#api]) process.kill(pid, signal);
  }

  async #measure({ lists, periodMs }: Load): Promise<Figures> {
    const [serverMs, apiMs] = [exactCpuMsOf(this.#server.pid), exactCpuMsOf(this.#api.pid)];
    const startMs = performance.now();
    const times: Promise<number>[] = [];
    for (let count = 1; count <= lists; count++) {
      times.push(this.#writeAndList());
      if (periodMs === undefined) await times.at(-1);
      else await setTimeout(Math.max(startMs + count * periodMs - performance.now(), 0));
    }
    const medianMs = median(await Promise.all(times));
    const serverCpuMs = (exactCpuMsOf(this.#server.pid) - serverMs) / lists;
    const apiCpuMs = (exactCpuMsOf(this.#api.pid) - apiMs) / lists;
    return { medianMs, serverCpuMs, apiCpuMs, cpuMs: serverCpuMs + apiCpuMs };
  }

  /** The write makes each list need a new revision. */
  async #writeAndList(): Promise<number> {
    await callMethod(this.#writer, KV.methods.put, { key: Buffer.from('/elsewhere') });
    const startMs = performance.now();
    await this.#api.call('GET', PATH);
    return performance.now() - startMs;
  }
}

/** The median of the rounds, and that of the last party's ratio to this one. */
function cell(values: readonly number[], ofLast: readonly number[] | undefined): string {
  const ratios = ofLast?.map((value, round) => value / Number(values[round]));
  return median(values).toFixed(2) + (ratios ? ` (×${median(ratios).toFixed(2)})` : '');
}

function printTable(titles: readonly string[], parties: readonly Party[]): void {
  console.log(`| lists | | ${titles.join(' | ')} |\n|---|---|${'--:|'.repeat(titles.length)}`);
  for (const load of LOADS) {
    for (const [name, title] of Object.entries(FIGURES) as [keyof Figures, string][]) {
      // CPU time compares only at an equal rate.
      if (name !== 'medianMs' && load.periodMs === undefined) continue;
      const columns = parties.map(({ rounds }) => rounds.get(load)?.map((one) => one[name]) ?? []);
      const last = columns.at(-1);
      const cells = columns.map((values) => cell(values, values === last ? undefined : last));
      console.log(`| ${name === 'medianMs' ? load.title : ''} | ${title} | ${cells.join(' | ')} |`);
    }
  }
}

const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string', default: '15' } },
  allowPositionals: true,
});
const rounds = Number(values.rounds);
if (positionals.length === 0 || !(rounds >= 1))
  throw new Error('usage: consistent-lists.js [--rounds <n>] <directory with an etcd> ...');
watchChildren();
const cleanup = new CleanupList();
const parties: Party[] = [];
try {
  for (const directory of positionals) parties.push(await Party.start(directory));
  for (let round = 0; round < rounds; round++) {
    const order = round % 2 === 0 ? parties : [...parties].reverse();
    for (const load of LOADS) for (const party of order) await party.takeTurn(load);
  }
  printTable(positionals, parties);
} finally {
  await cleanup.run();
  for (const party of parties) await party.remove();
}
