import { KV } from '../../../src/proto/generated/etcdserverpb.js';
import { SimClient } from '../client.js';
import type { SimMachine } from '../member.js';
import { type Books, isReadable, type Timeline } from './books.js';
import type { DataJudge } from './data-judge.js';
import type { ServiceJudge } from './service-judge.js';
import type { Site } from './site.js';

const PAUSE_MS = [1000, 4000] as const;
const READ = { key: Buffer.from('probe') };
const READ_LIMIT = { timeoutMs: 1500 };

export interface Judges {
  readonly data: DataJudge;
  readonly service: ServiceJudge;
}

/**
 * Reads and writes at every machine all the time, as an API server beside each would, and reports the
 * answers to the judges. Each write has a key of its own, which nobody deletes.
 */
export class Clients {
  /** Elsewhere they only read. */
  writesOn: (timeline: Timeline) => boolean = () => true;
  writesUnderWay = 0;
  readonly #site: Site;
  readonly #books: Books;
  readonly #judges: Judges;
  #count = 0;

  constructor(site: Site, books: Books, judges: Judges) {
    this.#site = site;
    this.#books = books;
    this.#judges = judges;
    for (const machine of site.machines) void this.#keepVisiting(machine);
  }

  /** Whether the member answers a linearizable read, and then a write if it is to get one. */
  async visit(machine: SimMachine): Promise<boolean> {
    const { server, service } = machine;
    const timeline = this.#books.timelineOf(machine);
    if (!server || !service || !timeline || machine.process?.isHeld) return false;
    const client = new SimClient(machine, this.#site.scheduler);
    const isAnswered = async (call: Promise<unknown>): Promise<boolean> => {
      const owedCount = timeline.owed.length;
      if ((await call.catch(() => undefined)) === undefined) return false;
      const isSame = machine.server === server && this.#books.timelineOf(machine) === timeline;
      if (!isSame || !isReadable(server)) return false;
      this.#site.judge(() => this.#judges.data.checkAnswer(machine, timeline, owedCount));
      return true;
    };
    if (!(await isAnswered(client.call(KV.methods.range, READ, READ_LIMIT)))) return false;
    if (this.writesOn(timeline) && !server.isLearner) {
      const key = `ledger/${this.#count++};`;
      this.#judges.data.noteSent(key, timeline);
      this.writesUnderWay++;
      const isWritten = await isAnswered(client.call(KV.methods.put, { key: Buffer.from(key) }));
      this.writesUnderWay--;
      if (!isWritten) return false;
      timeline.owed.push({ key, term: server.term, index: server.appliedIndex });
    }
    timeline.lastServedMs = this.#site.scheduler.nowMs;
    return true;
  }

  async #keepVisiting(machine: SimMachine): Promise<void> {
    const { scheduler, dice } = this.#site;
    for (;;) {
      await scheduler.sleep(dice.between(...PAUSE_MS));
      await this.visit(machine);
    }
  }
}
