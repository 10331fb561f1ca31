/**
 * Consistent lists of a quiet resource through a real kube-apiserver, while other keys are written. Each server has an
 * API server of its own. They take turns, in which the others are stopped.
 */
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { KV } from '../src/proto/generated/etcdserverpb.js';
import { type Cleanup, CleanupList } from '../test/support/cleanup.js';
import { startTimedApiServer, type TimedApiServer } from './api-server.js';
import { callMethod } from './call.js';
import { type Benchmark, FLAGS, type Options, optionsOf } from './command-line.js';
import { type Contender, contendersOf, flagsFor } from './contenders.js';
import { LoadConnection } from './load/connection.js';
import { type Measures, median } from './measures.js';
import { exactCpuMsOf } from './processes.js';
import { runRounds } from './rounds.js';
import { main, record } from './run.js';
import { BenchServer } from './server.js';

const PATH = '/api/v1/namespaces/default/configmaps';
const OBJECTS = 10;
const WARMUP = { lists: 3000, quickLists: 100, periodMs: 5 };
/** Lists in a row can take 100 ms each. */
const LISTS_IN_A_ROW = 15;
/** After a stop, the timers of both processes are overdue. */
const SETTLE_MS = 250;

interface Load {
  readonly name: string;
  readonly title: string;
  /** From the start of one list to that of the next. Without it, each waits for the one before it. */
  readonly periodMs?: number;
}

const CONSISTENT_LISTS: Benchmark<Load> = {
  name: 'consistent-lists',
  command: 'node dist/bench/consistent-lists.js',
  help: 'Times consistent lists through the kube-apiserver on PATH.\n',
  takes: 'directories',
  rows: [
    { name: 'in-a-row', title: 'lists in a row' },
    { name: 'isolated', title: 'isolated lists, 4 a second', periodMs: 250 },
    { name: 'frequent', title: '100 lists a second', periodMs: 10 },
  ],
  defaults: { rounds: 15, seconds: 2 },
};

/** A server and its API server. */
class Party {
  readonly #server: BenchServer;
  readonly #api: TimedApiServer;
  readonly #writer: LoadConnection;

  private constructor(server: BenchServer, api: TimedApiServer, writer: LoadConnection) {
    this.#server = server;
    this.#api = api;
    this.#writer = writer;
  }

  get title(): string {
    return this.#server.contender.title;
  }

  /** It is warm and stopped then, and is removed when `cleanup` ends. */
  static async start(
    cleanup: Cleanup,
    contender: Contender,
    { kvorumFlags, settings }: Options,
  ): Promise<Party> {
    const flags = ['--watch-progress-notify-interval=5s', ...flagsFor(contender, kvorumFlags)];
    const server = await BenchServer.start(contender, { flags });
    // A stopped process ends only by SIGKILL.
    cleanup.after(() => server.kill());
    const api = await startTimedApiServer(cleanup, server.clientPort);
    for (let at = 0; at < OBJECTS; at++)
      await api.call('POST', PATH, { metadata: { name: `map${at}` }, data: { is: 'quiet' } });
    const writer = await LoadConnection.open(server.clientPort);
    cleanup.after(() => writer.close());
    const party = new Party(server, api, writer);
    await party.#measure(settings.quick ? WARMUP.quickLists : WARMUP.lists, WARMUP.periodMs);
    party.#signal('SIGSTOP');
    return party;
  }

  async takeTurn({ periodMs }: Load, durationMs: number): Promise<Measures> {
    this.#signal('SIGCONT');
    await setTimeout(SETTLE_MS);
    const lists = periodMs === undefined ? LISTS_IN_A_ROW : Math.ceil(durationMs / periodMs);
    return this.#measure(lists, periodMs).finally(() => this.#signal('SIGSTOP'));
  }

  #signal(signal: NodeJS.Signals): void {
    for (const { pid } of [this.#server, this.#api]) process.kill(pid, signal);
  }

  async #measure(lists: number, periodMs: number | undefined): Promise<Measures> {
    const [serverMs, apiMs] = [exactCpuMsOf(this.#server.pid), exactCpuMsOf(this.#api.pid)];
    const startMs = performance.now();
    const times: Promise<number>[] = [];
    for (let count = 1; count <= lists; count++) {
      times.push(this.#writeAndList());
      if (periodMs === undefined) await times.at(-1);
      else await setTimeout(Math.max(startMs + count * periodMs - performance.now(), 0));
    }
    const p50Ms = median(await Promise.all(times));
    // CPU time compares only at an equal rate.
    if (periodMs === undefined) return { p50Ms };
    return {
      p50Ms,
      listCpuMs: (exactCpuMsOf(this.#server.pid) - serverMs) / lists,
      listApiCpuMs: (exactCpuMsOf(this.#api.pid) - apiMs) / lists,
    };
  }

  /** The write makes each list need a new revision. */
  async #writeAndList(): Promise<number> {
    await callMethod(this.#writer, KV.methods.put, { key: Buffer.from('/elsewhere') });
    const startMs = performance.now();
    await this.#api.call('GET', PATH);
    return performance.now() - startMs;
  }
}

async function compare(options: Options<Load>): Promise<number> {
  const cleanup = new CleanupList();
  const contenders = contendersOf(options);
  const parties: Party[] = [];
  return record(options, {
    contenders,
    async prepare() {
      for (const contender of contenders)
        parties.push(await Party.start(cleanup, contender, options));
      return [];
    },
    compare: (load, plan) =>
      runRounds(parties, plan, (party) => party.takeTurn(load, options.settings.durationMs)),
  }).finally(() => cleanup.run());
}

await main(
  () => optionsOf(CONSISTENT_LISTS, parseArgs({ options: FLAGS, allowPositionals: true })),
  compare,
);
