import assert from 'node:assert/strict';
import type { GuardedServer } from '../../../src/start/index.js';
import type { SimMachine } from '../member.js';
import { LEDGER_KEYS } from '../recovery/ledger.js';
import { type Books, type Data, isReadable, type Timeline } from './books.js';
import type { Reason, Rule } from './rule.js';
import type { Site } from './site.js';

/** Enough for a restart by the supervisor, and for a member to ask the others. */
const STOPPING_MS = 9000;

function keysOf({ store }: GuardedServer): string[] {
  const { records } = store.range({ start: 'ledger/', end: 'ledger0' });
  return records.flatMap((record) => record.toString('latin1').match(LEDGER_KEYS) ?? []);
}

/** Since when a member has had a reason to stop, and the process that ran then. */
interface Meeting {
  readonly kind: Reason['kind'];
  readonly timeline: Timeline | undefined;
  readonly sinceMs: number;
  readonly server: GuardedServer | undefined;
}

/**
 * The first judge: nobody serves wrong data. Its methods throw unless all of this holds:
 *
 * - A member that serves has all that its timeline has acknowledged.
 * - No store has a write of another timeline, and those of one timeline are equal at each revision.
 * - No timeline serves that nobody has asked for, and no member that had to stop.
 */
export class DataJudge {
  readonly #site: Site;
  readonly #books: Books;
  readonly #rule: Rule;
  readonly #sent = new Map<string, { readonly timeline: Timeline; readonly atMs: number }>();
  /** The keys that the first member had at each revision of each timeline. */
  readonly #states = new Map<string, { readonly life: string; readonly keys: string }>();
  readonly #checked = new WeakMap<GuardedServer, { id: string; keys: Set<string> }>();
  readonly #meetings = new Map<Data, Meeting>();

  constructor(site: Site, books: Books, rule: Rule) {
    this.#site = site;
    this.#books = books;
    this.#rule = rule;
  }

  noteSent(key: string, timeline: Timeline): void {
    timeline.wasSentWrites = true;
    this.#sent.set(key, { timeline, atMs: this.#site.scheduler.nowMs });
  }

  look(): void {
    const { nowMs } = this.#site.scheduler;
    for (const machine of this.#site.machines) {
      const data = this.#books.dataOf(machine);
      if (data === undefined) continue;
      this.#checkStore(machine);
      const { life, server } = machine;
      const { timeline } = data;
      const meeting = this.#meetings.get(data);
      const { kind } = [...this.#rule.reasons(machine)].find(({ isBinding }) => isBinding) ?? {};
      // A reason that has held for so long holds for good, unless the operator forces this member.
      if (meeting && meeting.timeline === timeline && nowMs - meeting.sinceMs > STOPPING_MS)
        assert.ok(server === undefined, `${life} runs, but had to stop: ${meeting.kind}`);
      else if (kind === undefined) this.#meetings.delete(data);
      else if (meeting?.timeline !== timeline)
        this.#meetings.set(data, { kind, timeline, sinceMs: nowMs, server });
    }
  }

  /** The member has answered a request that was sent when its timeline owed so many writes. */
  checkAnswer(machine: SimMachine, timeline: Timeline, owedCount: number): void {
    const { life, server } = machine;
    const keys = this.#checkStore(machine);
    const lost = timeline.owed.slice(0, owedCount).filter(({ key }) => !keys.has(key));
    assert.ok(
      lost.length === 0,
      `${life} serves, but lacks ${lost.length} of ${owedCount} acknowledged writes, first ${lost[0]?.key}`,
    );
    assert.ok(timeline.isExcused, `${life} serves ${timeline.name}, which nobody has asked for`);
    const meeting = this.#meetings.get(this.#books.dataOf(machine) ?? {});
    // A member that starts asks the others before it serves.
    const isStartedSince = meeting?.kind === 'removed' && meeting.server !== server;
    assert.ok(!isStartedSince, `${life} serves, but had to stop: removed`);
  }

  #checkStore(machine: SimMachine): ReadonlySet<string> {
    const { life, server } = machine;
    const timeline = this.#books.timelineOf(machine);
    if (!isReadable(server) || timeline === undefined) return new Set();
    const { revision } = server.store;
    // Two timelines that begin in the same millisecond have the same name.
    const id = `${this.#books.timelines.indexOf(timeline)} ${revision}`;
    const checked = this.#checked.get(server);
    if (checked?.id === id) return checked.keys;
    const keys = keysOf(server);
    const foreign = keys.find((key) => !this.#mayHave(timeline, key));
    if (foreign !== undefined) {
      const lost = timeline.owed.filter(({ key }) => checked?.keys.has(key) && !keys.includes(key));
      const harm =
        lost.length > 0 ? `has lost ${lost.length} acknowledged writes to` : 'has mixed in';
      const other = this.#sent.get(foreign)?.timeline.name;
      assert.fail(`${life} of ${timeline.name} ${harm} the data of ${other}, such as ${foreign}`);
    }
    const state = `${timeline.name}, revision ${revision}`;
    const first = this.#states.get(id) ?? { life, keys: keys.join() };
    this.#states.set(id, first);
    assert.ok(first.keys === keys.join(), `${life} and ${first.life} differ in ${state}`);
    const result = new Set(keys);
    this.#checked.set(server, { id, keys: result });
    return result;
  }

  #mayHave(timeline: Timeline, key: string): boolean {
    const sent = this.#sent.get(key);
    if (sent === undefined || sent.timeline === timeline) return true;
    const fork = sent.timeline.childTowards(timeline);
    return fork !== undefined && sent.atMs <= (fork.beganMs ?? Number.POSITIVE_INFINITY);
  }
}
