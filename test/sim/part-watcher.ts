import assert from 'node:assert/strict';
import { KV, Watch, WatchRequest, WatchResponse } from '../../src/proto/generated/etcdserverpb.js';
import type { Event } from '../../src/proto/generated/mvccpb.js';
import type { Dice } from '../support/dice.js';
import { GrpcError } from '../support/grpc.js';
import { FIRST_REVISION, type Revisions } from '../support/workload/revisions.js';
import type { SimClient } from './client.js';
import type { Scheduler } from './scheduler.js';
import type { SimStream } from './stream.js';
import { wantedEvents } from './wanted-events.js';
import { askForProgress } from './watcher.js';

/** What may be watched: everything, the keys of a prefix, one key. */
const RANGES = [
  { key: '\0', rangeEnd: '\0' },
  { key: 'group/', rangeEnd: 'group0' },
  { key: 'register/1', rangeEnd: '' },
] as const;
const LONGEST_WATCH_MS = 3000;
const LONGEST_PAUSE_MS = 2000;
/** A watch begins at most so many revisions ago. */
const LONGEST_PAST = 100;
/** And sometimes a few later: nothing is told before. */
const LONGEST_FUTURE = 5;
const FUTURE_PERCENT = 20;
/** And sometimes as early as the last compaction allows. */
const OLDEST_PERCENT = 20;
/** How an API server reads the revision, which brings progress to its watch of `group/`. */
const REVISION_READ = { key: Buffer.from('group'), limit: 1 };
const REVISION_READ_MS = 70;

/** What a watch has brought: all events of its range from revision `first` to `last`. */
interface Watched {
  readonly range: (typeof RANGES)[number];
  first: number;
  last: number;
  readonly events: Event[];
  /** Nothing more comes: its member has ended, it was told that it comes too late, or nobody listens any more. */
  isOver: boolean;
  stream: SimStream | undefined;
}

/**
 * Watches now this and now that, from some revision on, and does not always read. Compactions may overtake it. What
 * it was told is compared in the end with what really happened: nothing is missing, and nothing there twice.
 */
export class PartWatcher {
  readonly #clients: () => readonly SimClient[];
  readonly #whole: Revisions;
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #watched: Watched[] = [];
  #current: Watched | undefined;
  /** Has begun where a compaction has left off, as whoever lists everything and goes on from there. */
  #resumed: Watched | undefined;
  /** Nothing before this can be watched any more, as far as it knows. */
  #oldest = FIRST_REVISION + 1;
  #isStopped = false;
  /** It reads all the time now. */
  #isEnding = false;
  failure: unknown;

  /** `whole` learns of every change, sooner or later. One that does not roam watches only from compactions on. */
  constructor(
    isRoaming: boolean,
    clients: () => readonly SimClient[],
    whole: Revisions,
    dice: Dice,
    scheduler: Scheduler,
  ) {
    this.#clients = clients;
    this.#whole = whole;
    this.#dice = dice;
    this.#scheduler = scheduler;
    if (isRoaming) void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
    for (const watched of [this.#current, this.#resumed]) close(watched);
  }

  /** A compaction was at this revision: a further watch begins there, in the place of the last one that did. */
  beginAt(revision: number): void {
    this.#oldest = revision;
    close(this.#resumed);
    if (!this.#isStopped) this.#resumed = this.#open(revision);
  }

  /**
   * Whether the newest watches have been told of everything up to this revision, or that they will not be. They read
   * all the time from now on.
   */
  hasHeardOf(revision: number): boolean {
    this.#isEnding = true;
    this.#current?.stream?.goOnReading();
    return [this.#current, this.#resumed].every(
      (watched) => watched === undefined || watched.isOver || watched.last >= revision,
    );
  }

  /** Throws if it was told anything but what has happened; `whole` must be complete. */
  checkAll(): void {
    for (const watched of this.#watched) this.#checkOne(watched);
  }

  #checkOne({ range, first, last, events }: Watched): void {
    const told = events.map(({ kv, type }) => {
      const value = type === 0 ? kv?.value.toString() : undefined;
      return `${kv?.modRevision} ${kv?.key.toString()}=${value}`;
    });
    const wanted = wantedEvents(this.#whole, { first, last }, told, (revision, { key, stored }) => {
      const isInside = range.rangeEnd === '' ? key === range.key : key.startsWith(range.key);
      return isInside || range.key === '\0' ? `${revision} ${key}=${stored?.value}` : undefined;
    });
    assert.deepEqual(told, wanted, `a watch of ${range.key} from ${first} to ${last}`);
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const watched = this.#open(this.#anyRevision());
      const { stream } = watched;
      this.#current = watched;
      const untilMs = this.#scheduler.nowMs + this.#dice.below(LONGEST_WATCH_MS);
      while (this.#scheduler.nowMs < untilMs || this.#isToBeHeard) {
        await this.#scheduler.sleep(this.#dice.below(LONGEST_PAUSE_MS));
        if (!this.#isEnding) stream?.stopReading();
        await this.#scheduler.sleep(this.#dice.below(LONGEST_PAUSE_MS));
        stream?.goOnReading();
      }
      close(watched);
    }
  }

  /** In the end nobody helps a watch that is told of nothing by another one. */
  get #isToBeHeard(): boolean {
    return this.#isEnding && !this.#isStopped && this.#current?.isOver === false;
  }

  #open(first: number): Watched {
    const range = this.#dice.pick(RANGES) ?? RANGES[0];
    const watched: Watched = {
      range,
      first,
      last: first - 1,
      events: [],
      isOver: false,
      stream: undefined,
    };
    this.#watched.push(watched);
    const client = this.#dice.pick(this.#clients());
    const stream = client?.open(Watch.methods.watch.path, {
      requiresLeader: range.key === 'group/',
      take: (message) => this.#take(watched, WatchResponse.decode(message)),
      ended: () => {
        watched.isOver = true;
      },
    });
    watched.stream = stream;
    if (stream === undefined) watched.isOver = true;
    const createRequest = {
      key: Buffer.from(range.key),
      rangeEnd: Buffer.from(range.rangeEnd),
      startRevision: first,
      progressNotify: true,
      prevKv: this.#dice.chance(50),
    };
    stream?.send(WatchRequest.encode({ createRequest }));
    askForProgress(stream);
    if (client && range.key === 'group/') void this.#readRevisions(client, watched);
    return watched;
  }

  async #readRevisions(client: SimClient, watched: Watched): Promise<void> {
    while (!watched.isOver) {
      await client.call(KV.methods.range, REVISION_READ).catch((error: unknown) => {
        if (!(error instanceof GrpcError)) this.failure ??= error;
      });
      await this.#scheduler.sleep(REVISION_READ_MS);
    }
  }

  #anyRevision(): number {
    const { last } = this.#whole;
    if (this.#dice.chance(OLDEST_PERCENT)) return this.#oldest;
    if (this.#dice.chance(FUTURE_PERCENT)) return last + this.#dice.between(1, LONGEST_FUTURE);
    return this.#dice.between(Math.max(FIRST_REVISION + 1, last - LONGEST_PAST), last + 1);
  }

  #take(watched: Watched, response: WatchResponse): void {
    const { canceled, compactRevision, created, events, header } = response;
    if (canceled && compactRevision > 0) {
      const text = `a watch that needs ${watched.last + 1} is overtaken by ${compactRevision}`;
      if (watched.last + 1 >= compactRevision) this.failure ??= new Error(text);
      this.beginAt(compactRevision);
    }
    if (canceled) watched.isOver = true;
    if (canceled || created) return;
    watched.events.push(...events);
    const told = events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0;
    if (told < watched.first) {
      this.failure ??= new Error(`a watch from ${watched.first} on is told of ${told}`);
    }
    const firstEvent = events[0]?.kv?.modRevision;
    if (firstEvent === undefined ? told < watched.last : firstEvent <= watched.last) {
      const what = firstEvent === undefined ? `progress ${told}` : `an event of ${firstEvent}`;
      this.failure ??= new Error(`a watch that has reached ${watched.last} gets ${what}`);
    }
    watched.last = Math.max(watched.last, told);
  }
}

function close(watched: Watched | undefined): void {
  if (watched === undefined) return;
  watched.isOver = true;
  watched.stream?.cancel();
}
