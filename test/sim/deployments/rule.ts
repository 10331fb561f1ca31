/**
 * When one timeline yields to another, as "Two timelines" in docs/emergencies.md says it. Between
 * `mustYield` and `mayYield` lie the moments at which a write or an election races with the meeting.
 */
import type { SimMachine } from '../member.js';
import type { Books, Timeline } from './books.js';
import type { Site } from './site.js';

/** From a timeline's first leader until it has surely stored when it began. */
const BEGINNING_MS = 500;
/** A member acts on what it has seen for so long. */
const RECENT_MS = 2000;
/** A cluster that meets a restore within this time has seen it begin. */
const AT_ONCE_MS = 10_500;

export class Rule {
  readonly #site: Site;
  readonly #books: Books;
  /** The restores beside which each timeline has decided to go on. */
  readonly #outlived = new Map<Timeline, Set<Timeline>>();

  constructor(site: Site, books: Books) {
    this.#site = site;
    this.#books = books;
  }

  /** The timeline to which this machine's member must yield now. */
  mustYield(machine: SimMachine): Timeline | undefined {
    const own = this.#books.timelineOf(machine);
    if (own === undefined) return undefined;
    const successors = this.#successors(machine, own);
    const outlived = this.#outlived.get(own) ?? new Set();
    this.#outlived.set(own, outlived);
    for (const { timeline } of successors)
      if (this.#outlives(own, timeline)) outlived.add(timeline);
    return successors.find(
      ({ at, fork, timeline }) =>
        at.service !== undefined &&
        this.#hasLeader(timeline) &&
        fork === timeline &&
        own.lastSentMs < fork.forkedMs &&
        !outlived.has(timeline),
    )?.timeline;
  }

  /** A cluster that has a leader does not yield to a restore without writes, nor to one that it has seen begin. */
  #outlives(own: Timeline, { kind, hasWrites, beganMs }: Timeline): boolean {
    if (kind !== 'restore' || beganMs === undefined || !this.#hasLeader(own)) return false;
    const { scheduler, resumedMs } = this.#site;
    const hasSeenItBegin = resumedMs < beganMs && scheduler.nowMs - beganMs < AT_ONCE_MS;
    return !hasWrites || hasSeenItBegin;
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
