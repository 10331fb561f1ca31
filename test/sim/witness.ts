import type { ConditionalRecords, VersionedRecord } from '../../src/backup/index.js';
import {
  decodeRecord,
  type StoredRecord,
} from '../../src/server/services/witness/stored-record.js';
import type { Dice } from '../support/dice.js';
import type { Life } from './life.js';
import type { Scheduler } from './scheduler.js';

/** The record that counts; the others are probes. */
const NAME = 'witness';

/** A service with conditional writes, and the ways to it. */
export class SimWitness {
  /** Machines whose calls get lost. */
  readonly cutOff = new Set<string>();
  /** Machines that can read, but whose writes are refused. */
  readonly mayOnlyRead = new Set<string>();
  isAway = false;
  /** A call takes up to so long to get there, and its answer again. */
  requestMs = 5;
  answerMs = 5;
  /** So many reads are answered with an earlier record, as by a cache. */
  stalePercent = 0;
  ignoresConditions = false;
  /** Those that have not arrived yet. */
  callsUnderWay = 0;
  /** All that the record has been, the present last. */
  readonly history: VersionedRecord[] = [];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #isDoomed: (machine: string) => boolean;
  readonly #records = new Map<string, VersionedRecord>();
  #versions = 0;

  /**
   * `isDoomed`: the machine may be about to lose its disk. It is kept from going on alone, since no
   * rule could save the writes that it would take then.
   */
  constructor(dice: Dice, scheduler: Scheduler, isDoomed: (machine: string) => boolean) {
    this.#isDoomed = isDoomed;
    this.#dice = dice;
    this.#scheduler = scheduler;
  }

  get record(): StoredRecord | undefined {
    const bytes = this.#records.get(NAME)?.bytes;
    return bytes && decodeRecord(bytes);
  }

  /** Somebody else writes the record. */
  put(bytes: Buffer): void {
    this.#store(NAME, bytes);
  }

  empty(): void {
    this.#records.clear();
  }

  heal(): void {
    this.cutOff.clear();
    this.mayOnlyRead.clear();
    Object.assign(this, { isAway: false, requestMs: 5, answerMs: 5, stalePercent: 0 });
  }

  /** What a process calls. A call that is under way arrives even if the process has given up or ended. */
  recordsFor(machine: string, life: Life, isSpared = (): boolean => false): ConditionalRecords {
    const call = <Result>(signal: AbortSignal | undefined, serve: () => Result): Promise<Result> =>
      new Promise((resolve, reject) => {
        if (isSpared()) return void life.later(1, () => resolve(serve()));
        this.callsUnderWay++;
        signal?.addEventListener('abort', () => reject(signal.reason));
        this.#scheduler.after(this.#dice.between(1, this.requestMs), () => {
          this.callsUnderWay--;
          if (this.cutOff.has(machine)) return;
          const answerMs = this.#dice.between(1, this.answerMs);
          if (this.isAway) {
            life.later(answerMs, () => reject(new Error('503 Service Unavailable')));
            return;
          }
          const result = serve();
          life.later(answerMs, () => resolve(result));
        });
      });
    return {
      read: (name, signal) =>
        call(signal, () => {
          const isStale = name === NAME && this.#dice.chance(this.stalePercent);
          return isStale ? this.#dice.pick(this.history.slice(-3)) : this.#records.get(name);
        }),
      replace: (name, bytes, version, signal) =>
        call(signal, () => {
          const holds = this.#records.get(name)?.version === version || this.ignoresConditions;
          const isClaim = decodeRecord(bytes)?.members.length === 1;
          const isRefused = this.mayOnlyRead.has(machine) || (isClaim && this.#isDoomed(machine));
          if (!holds || isRefused) return { outcome: 'conflict' };
          return { outcome: 'replaced', version: this.#store(name, bytes) };
        }),
    };
  }

  #store(name: string, bytes: Buffer): string {
    const record = { bytes, version: String(++this.#versions) };
    this.#records.set(name, record);
    if (name === NAME) this.history.push(record);
    return record.version;
  }
}
