import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { Dice } from '../../support/dice.js';
import { preloading } from '../../support/member.js';
import { waitUntil } from '../../support/wait.js';
import { daysOf, format, HEAD, type Row, risesOf } from './curves.js';
import {
  CONTAINER_BYTES,
  MAX_WALS,
  MIB,
  peakStoreBytes,
  settledFiles,
  settledStoreBytes,
  settledTableBytes,
  volumeBytes,
} from './limits.js';
import { SmallMachine } from './machine.js';
import { Model } from './model.js';
import { Operations } from './operations.js';
import { type Shape, Shapes } from './shapes.js';
import { Supervisor } from './supervisor.js';

/**
 * The smallest memtables that LevelDB accepts age it faster. No variable changes a limit of the programs, so they are
 * set where its binding is loaded. Beside a preload, the programs leave the size of the thread pool alone.
 */
const SMALL_MEMTABLES = {
  UV_THREADPOOL_SIZE: '12',
  ...preloading(`const { dlopen } = process;
    process.dlopen = (module, ...rest) => {
      dlopen(module, ...rest);
      const open = module.exports.db_open;
      if (open) module.exports.db_open = (db, path, options) => open(db, path, { ...options, writeBufferSize: 64 << 10 });
    };`),
};

export interface SoakOptions {
  readonly directory: string;
  readonly minutes: number;
  readonly seed: number;
  /** The most data in use, with its history. */
  readonly liveBytes: number;
  readonly bin: string;
  readonly earlierBin: string | undefined;
  readonly only: Shape | undefined;
}

const MAX_ROWS = 10;
const MIN_ROWS = 3;
/** A member returns its memory some ten seconds after the load falls. */
const REST_MS = 13_000;

/**
 * The time is divided into periods. Each runs shapes, and ends with a row of measurements. The middle third or so
 * is one **long run** of the member, because some things grow only until the next start. All other periods have kills.
 */
export class Soak {
  readonly #options: SoakOptions;
  readonly #machine: SmallMachine;
  readonly #model = new Model();
  readonly #supervisor: Supervisor;
  readonly #operations: Operations;
  readonly #shapes: Shapes;
  readonly #startMs = performance.now();
  #shape: Shape | 'the first writes' | 'a measurement' = 'the first writes';
  #longRunTables = 0;

  constructor(options: SoakOptions) {
    const { directory, liveBytes, seed } = options;
    const machine = new SmallMachine(directory, {
      name: 'member',
      clientPort: 2379,
      memoryBytes: CONTAINER_BYTES,
      volumeBytes: volumeBytes(liveBytes),
      maxWals: MAX_WALS,
      storeLimitBytes: peakStoreBytes(liveBytes),
      environment: SMALL_MEMTABLES,
    });
    const [model, dice] = [this.#model, new Dice(seed)];
    // With dice of their own, kills leave the order of the shapes as it is.
    const supervisor = new Supervisor(machine, model, new Dice(`kills ${seed}`));
    this.#options = options;
    this.#machine = machine;
    this.#supervisor = supervisor;
    this.#operations = new Operations(liveBytes, {
      machine,
      supervisor,
      model,
      dice: new Dice(`requests ${seed}`),
    });
    this.#shapes = new Shapes(liveBytes, this.#operations, model, dice);
  }

  get machines(): readonly SmallMachine[] {
    return [this.#machine];
  }

  /** For the report of a failure. */
  get position(): string {
    return `minute ${this.#minute.toFixed(1)}, in ${this.#shape} (${this.#supervisor.activity})`;
  }

  get summary(): string {
    const listed = (counts: Map<string, number>): string =>
      [...counts].map(([name, count]) => `${name} ${count}`).join(', ');
    const { tablesMade } = this.#machine.volume;
    return [
      `Sizes are in MiB. Shapes: ${listed(this.#shapes.counts)}.`,
      `Kills, without those for a measurement: ${listed(this.#supervisor.kills)}.`,
      `Requests that timed out but took effect: ${this.#supervisor.lateRequests}.`,
      `${tablesMade} tables stand for ${daysOf(tablesMade)} days at 300 kB/s;` +
        ` the ${this.#longRunTables} of the long run for an uptime of ${daysOf(this.#longRunTables)} days.`,
    ].join('\n');
  }

  get #minute(): number {
    return (performance.now() - this.#startMs) / 60_000;
  }

  run(): Promise<void> {
    return Promise.race([this.#machine.failure, this.#run()]);
  }

  async remove(): Promise<void> {
    this.#supervisor.close();
    await this.#machine.remove();
  }

  async #run(): Promise<void> {
    const { minutes, only } = this.#options;
    const { volume } = this.#machine;
    await this.#begin();
    const periods = Math.max(MIN_ROWS, Math.min(MAX_ROWS, Math.floor(minutes)));
    const longRun = { first: Math.round(0.3 * periods), last: Math.round(0.7 * periods) - 1 };
    const firstMinute = this.#minute;
    const rows: Row[] = [];
    console.log(HEAD);
    for (let period = 0; period < periods; period++) {
      const isLong = period >= longRun.first && period <= longRun.last;
      const tablesBefore = volume.tablesMade;
      this.#supervisor.setKilling(!isLong);
      // The first row sets the level, so it must know the shape that takes the most memory.
      if (period === 0 && only === undefined) await this.#runShape('massDeletion');
      do {
        if (isLong) await this.#runShape('ageing');
        await this.#runShape(only ?? this.#shapes.draw());
      } while (this.#minute < firstMinute + (minutes * (period + 1)) / periods);
      const row = await this.#measure(!isLong || period === longRun.last);
      if (isLong) this.#longRunTables += row.tablesMade - tablesBefore;
      rows.push(row);
      console.log(format(row));
    }
    const rises = risesOf(rows);
    assert.ok(rises.length === 0, rises.join('; '));
  }

  async #begin(): Promise<void> {
    const { bin, earlierBin } = this.#options;
    await this.#supervisor.switchTo(earlierBin ?? bin);
    await this.#shapes.fill();
    if (earlierBin !== undefined) {
      await this.#runShape('largeBesideTiny');
      await this.#runShape('kubernetes');
      this.#supervisor.setKilling(true);
      await this.#supervisor.switchTo(bin);
    }
    this.#machine.volume.countTables();
  }

  #runShape(shape: Shape): Promise<void> {
    this.#shape = shape;
    return this.#shapes.run(shape);
  }

  async #measure(hasStart: boolean): Promise<Row> {
    const machine = this.#machine;
    this.#shape = 'a measurement';
    this.#supervisor.setKilling(false);
    await this.#operations.makeSpace();
    const inUseBytes = await this.#operations.readInUseBytes();
    await delay(REST_MS);
    await this.#awaitSettled(inUseBytes);
    const [memoryBytes, files] = [machine.readMemoryBytes(), machine.volume.readStoreFiles()];
    await this.#operations.verify(true);
    machine.assertQuietLog();
    return {
      minute: this.#minute,
      writtenBytes: this.#model.writtenBytes,
      tablesMade: machine.volume.tablesMade,
      kills: [...this.#supervisor.kills.values()].reduce((sum, count) => sum + count),
      memoryBytes,
      inUseBytes,
      files,
      peaks: machine.takePeaks(),
      start: hasStart ? await this.#supervisor.measureStart() : undefined,
    };
  }

  async #awaitSettled(inUseBytes: number): Promise<void> {
    let found = '';
    await waitUntil(
      () => `the store to shrink to its bounds for ${Math.round(inUseBytes / MIB)} MiB: ${found}`,
      () => {
        const { tableBytes, sizeBytes, count } = this.#machine.volume.readStoreFiles();
        found = `${Math.round(sizeBytes / MIB)} MiB in ${count} files, ${Math.round(tableBytes / MIB)} MiB of that in tables`;
        return (
          tableBytes <= settledTableBytes(inUseBytes) &&
          sizeBytes <= settledStoreBytes(inUseBytes) &&
          count <= settledFiles(inUseBytes)
        );
      },
    );
  }
}
