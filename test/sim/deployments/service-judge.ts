import assert from 'node:assert/strict';
import type { SimMachine } from '../member.js';
import type { Books, Data, Timeline } from './books.js';
import type { Rule } from './rule.js';
import type { Site } from './site.js';

/** Enough for two restarts by the supervisor, an election, and a client's next visit. */
const PATIENCE_MS = 25_000;
/** A member that serves so long after its last reason to yield has not yielded. */
const YIELDING_MS = 5000;

/**
 * The second judge: where a majority of one timeline is up, it serves, as etcd would. A member does not
 * count if the rule allows it to yield, or if it has an older copy while a member with more runs.
 */
export class ServiceJudge {
  readonly #site: Site;
  readonly #books: Books;
  readonly #rule: Rule;
  /** The timelines of which a majority is up, and since when the same one. */
  readonly #majorities = new Map<Timeline, { readonly names: string; readonly sinceMs: number }>();
  /** When each member last had a reason to yield. */
  readonly #excusedMs = new Map<Data | undefined, number>();

  constructor(site: Site, books: Books, rule: Rule) {
    this.#site = site;
    this.#books = books;
    this.#rule = rule;
  }

  /** Whether each majority that is up has served since. The operator waits for this verdict. */
  get isSatisfied(): boolean {
    return [...this.#majorities].every(([{ lastServedMs }, { sinceMs }]) => lastServedMs > sinceMs);
  }

  /** Whether the rule has allowed this member to stop for good. */
  mayHaveYielded(machine: SimMachine): boolean {
    return this.#excusedMs.has(this.#books.dataOf(machine));
  }

  noteServed(machine: SimMachine, timeline: Timeline): void {
    timeline.lastServedMs = this.#site.scheduler.nowMs;
    const data = this.#books.dataOf(machine);
    if ((this.#excusedMs.get(data) ?? 0) < timeline.lastServedMs - YIELDING_MS)
      this.#excusedMs.delete(data);
  }

  /** Throws if a majority has not served for too long. */
  look(): void {
    const { nowMs } = this.#site.scheduler;
    for (const machine of this.#site.machines)
      if (this.#rule.mayYield(machine)) this.#excusedMs.set(this.#books.dataOf(machine), nowMs);
    for (const timeline of this.#books.timelines) {
      const names = this.#majorityOf(timeline).join(', ');
      const known = this.#majorities.get(timeline);
      if (names === '') this.#majorities.delete(timeline);
      else if (known?.names !== names) this.#majorities.set(timeline, { names, sinceMs: nowMs });
      else if (nowMs - Math.max(known.sinceMs, timeline.lastServedMs) > PATIENCE_MS)
        assert.fail(`a majority of ${timeline.name} is up, and does not serve: ${names}`);
    }
  }

  /** The names of its voters that are up and reach each other; none unless they are a majority. */
  #majorityOf(timeline: Timeline): string[] {
    const books = this.#books;
    const voters = books.machinesOf(timeline).filter((machine) => {
      const { memberId = 0n, olderKeys } = books.dataOf(machine) ?? {};
      if (olderKeys !== undefined && books.hasNewerNear(machine, timeline)) return false;
      return timeline.voters.has(memberId) && !this.mayHaveYielded(machine);
    });
    const groups = voters.map((one) => voters.filter((each) => this.#site.areInTouch(one, each)));
    const majority = groups.find(({ length }) => 2 * length > timeline.voters.size);
    return majority?.map(({ name }) => name) ?? [];
  }
}
