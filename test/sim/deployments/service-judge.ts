import assert from 'node:assert/strict';
import { DataInconsistencyError } from '../../../src/server/services/corruption/corruption-checker.js';
import type { SimMachine } from '../member.js';
import { type Books, type Data, markOf, type Timeline } from './books.js';
import type { Reason, Rule } from './rule.js';
import { lacksEntries, type Site } from './site.js';

/** Enough for two restarts by the supervisor, an election, and a client's next visit. */
const PATIENCE_MS = 25_000;
/** A member stops within this time after it has seen a reason. */
const STOPPING_MS = 2000;

/** The second judge: no member stops without a reason, and where a majority of one timeline is up, it serves. */
export class ServiceJudge {
  readonly #site: Site;
  readonly #books: Books;
  readonly #rule: Rule;
  /** The timelines of which a majority is up, and since when the same one. */
  readonly #majorities = new Map<Timeline, { readonly names: string; readonly sinceMs: number }>();
  readonly #lastReasons = new Map<Data | undefined, Reason & { readonly atMs: number }>();
  /** The marks and failures that have been judged. */
  readonly #stops = new Set<unknown>();

  constructor(site: Site, books: Books, rule: Rule) {
    this.#site = site;
    this.#books = books;
    this.#rule = rule;
    site.planListeners.push((machine, plan) => {
      if (plan !== 'set-aside') return;
      books.updateMembers();
      if (this.#reasonOf(machine) || markOf(machine)) return;
      // Such a pod has lost its data, and replaces itself.
      if (books.dataOf(machine)?.isRestoredAgain) return;
      site.judge(() => assert.fail(`${machine.life} sets its data aside without a reason`));
    });
  }

  /** Whether each majority that is up has served since. The operator waits for this verdict. */
  get isSatisfied(): boolean {
    return [...this.#majorities].every(([{ lastServedMs }, { sinceMs }]) => lastServedMs > sinceMs);
  }

  /** Throws if a member has stopped without a reason, or a majority has not served for too long. */
  look(): void {
    const { nowMs } = this.#site.scheduler;
    for (const machine of this.#site.machines) this.#checkStop(machine);
    for (const timeline of this.#books.timelines) {
      const names = this.#majorityOf(timeline).join(', ');
      const known = this.#majorities.get(timeline);
      if (names === '') this.#majorities.delete(timeline);
      else if (known?.names !== names) this.#majorities.set(timeline, { names, sinceMs: nowMs });
      else if (nowMs - Math.max(known.sinceMs, timeline.lastServedMs) > PATIENCE_MS)
        assert.fail(`a majority of ${timeline.name} is up, and does not serve: ${names}`);
    }
  }

  #reasonOf(machine: SimMachine): Reason | undefined {
    const atMs = this.#site.scheduler.nowMs;
    const data = this.#books.dataOf(machine);
    const [reason] = this.#rule.reasons(machine);
    if (reason !== undefined) this.#lastReasons.set(data, { ...reason, atMs });
    const last = this.#lastReasons.get(data);
    return last && atMs - last.atMs <= STOPPING_MS ? last : undefined;
  }

  #checkStop(machine: SimMachine): void {
    const { life, failure } = machine;
    const [reason, mark] = [this.#reasonOf(machine), markOf(machine)];
    const isNew = !this.#stops.has(mark ?? failure);
    this.#stops.add(mark).add(failure);
    if (!isNew) return;
    const { timeline, isClone } = this.#books.dataOf(machine) ?? {};
    if (mark !== undefined)
      assert.ok(
        reason && reason.kind !== 'just restored',
        `${life} stops for good without a reason`,
      );
    else if (failure && timeline && !isClone && !this.#isAsWithEtcd(failure, timeline))
      assert.ok(reason, `${life} exits without a reason: ${failure}`);
  }

  /** Its leader counts on entries that it has lost, or `--initial-corrupt-check` finds that older copies have gone on. */
  #isAsWithEtcd(failure: unknown, own: Timeline): boolean {
    const hasDiverged = this.#books.timelines.some(
      (each) => each !== own && each.original === own.original,
    );
    return lacksEntries(failure) || (hasDiverged && failure instanceof DataInconsistencyError);
  }

  /** The names of its voters that are up and reach each other; none unless they are a majority. */
  #majorityOf(timeline: Timeline): string[] {
    const books = this.#books;
    const voters = books.machinesOf(timeline).filter((machine) => {
      const { memberId, isClone } = books.dataOf(machine) ?? {};
      const isVoter = timeline.voters.some(({ id }) => id === memberId);
      return isVoter && !isClone && !markOf(machine) && !this.#reasonOf(machine);
    });
    const groups = voters.map((one) => voters.filter((each) => this.#site.areInTouch(one, each)));
    const majority = groups.find(({ length }) => 2 * length > timeline.voters.length) ?? [];
    // The member with the most cannot be elected. etcd would serve here, and lose acknowledged writes.
    if (majority.every((each) => books.hasNewerNear(each))) return [];
    return majority.map(({ name }) => name);
  }
}
