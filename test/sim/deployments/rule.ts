/**
 * When one timeline yields to another, as docs/cluster.md says it. Between `mustYield` and `mayYield`
 * lie the moments at which a write or an election races with the meeting.
 */
import type { SimMachine } from '../member.js';
import type { Books, Timeline } from './books.js';
import type { Site } from './site.js';

/** From a timeline's first leader until it has surely stored when it began. */
const BEGINNING_MS = 500;
/** A member acts on what it has seen for so long. */
const RECENT_MS = 2000;

export class Rule {
  readonly #site: Site;
  readonly #books: Books;

  constructor(site: Site, books: Books) {
    this.#site = site;
    this.#books = books;
  }

  /** The timeline to which this machine's member must yield now. */
  mustYield(machine: SimMachine): Timeline | undefined {
    const own = this.#books.timelineOf(machine);
    if (own === undefined) return undefined;
    return this.#successors(machine, own).find(
      ({ at, fork, timeline }) =>
        at.service !== undefined &&
        this.#hasLeader(timeline) &&
        fork === timeline &&
        own.lastSentMs < fork.forkedMs &&
        (timeline.kind === 'force' || timeline.hasWrites || !this.#hasLeader(own)),
    )?.timeline;
  }

  mayYield(machine: SimMachine): boolean {
    const books = this.#books;
    const own = books.timelineOf(machine);
    if (own === undefined) return false;
    if (own.kind === 'bootstrap' && own.voters.size <= 1 && !own.hasWrites)
      return this.#near(machine).some((each) => ![own, undefined].includes(books.timelineOf(each)));
    const wasLeaderless =
      (books.leaderlessMs.get(own) ?? 0) > this.#site.scheduler.nowMs - RECENT_MS;
    return this.#successors(machine, own).some(
      ({ timeline: { kind, beganMs = Number.POSITIVE_INFINITY, lastSentMs } }) =>
        own.lastAcknowledgedMs < beganMs + BEGINNING_MS &&
        (kind === 'force' || lastSentMs > 0 || wasLeaderless),
    );
  }

  #hasLeader(timeline: Timeline): boolean {
    return this.#books.machinesOf(timeline).some(({ server }) => server?.isLeader);
  }

  #near(machine: SimMachine): SimMachine[] {
    return this.#site.machines.filter((each) => this.#site.areInTouch(machine, each));
  }

  /** Restores of its data with its token, and forced starts, that run at the addresses of its voters. */
  #successors(machine: SimMachine, own: Timeline) {
    const urls = [...own.voters.values()];
    return this.#near(machine).flatMap((at) => {
      const timeline = this.#books.timelineOf(at);
      const fork = timeline && own.childTowards(timeline);
      if (timeline === undefined || fork === undefined || fork.kind === 'older copies') return [];
      const isAtVoter = urls.includes(at.peerUrl);
      return timeline.token === own.token && (isAtVoter || timeline.kind === 'force')
        ? { at, fork, timeline }
        : [];
    });
  }
}
