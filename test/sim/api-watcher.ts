import assert from 'node:assert/strict';
import {
  WatchCreateRequest_FilterType as FilterType,
  KV,
} from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import { GrpcError } from '../support/grpc.js';
import type { Revisions } from '../support/workload/revisions.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';
import type { KeyRange, Wish } from './watch-model.js';
import { WatchSession } from './watch-session.js';

/** An API server's watch of a resource. It reads `group` to learn the revision, which brings it progress. */
const RESOURCE: KeyRange = { key: 'group/', rangeEnd: 'group0' };
const REVISION_READ = { key: Buffer.from('group'), limit: 1 };
/** Ranges begin and end at these, so that there are many which overlap. */
const BOUNDS = [
  ...['a', 'group/', 'group/1', 'group/2', 'group/4', 'group/5', 'group0', 'l'],
  ...['register/', 'register/1', 'register/3', 'register0', 'z'],
];
const STREAMS = 2;
const STEPS = [5, 60] as const;
const LONGEST_PAUSE_MS = 150;
const MOST_WATCHES = 10;
/** Ids that clients choose. The member's own run into the positive ones. */
const IDS = [1n, 2n, 3n, 5n, -7n, 2n ** 62n];
const LONGEST_PAST = 60;
const LONGEST_FUTURE = 5;
/** A watch begins again at this interval while a compaction is under way, so that it is overtaken as it catches up. */
const RACE_INTERVAL_MS = 0.2;
const RACE_ROUNDS = 20;
const RACE_ID = 9n;
/** How long a progress request may wait once the faults and the writes have ended. Until then, it has no deadline. */
const PROGRESS_MS = 20_000;

const WEIGHTS = {
  create: 24,
  'create several': 4,
  cancel: 14,
  'cancel any id': 3,
  'request progress': 20,
  'wait for progress': 6,
  'read the revision': 6,
  'stop reading': 4,
  'go on reading': 12,
  compact: 3,
  'fail to write': 3,
} as const;

/** What the other clients know. */
export interface Past {
  readonly revisions: Revisions;
  /** Nobody is harmed by a compaction up to here. */
  readonly seenRevision: number;
}

/** Uses all that the Watch API has, with several watches on each stream. {@link WatchSession} checks the answers. */
export class ApiWatcher {
  readonly #machines: () => readonly SimMachine[];
  readonly #past: Past;
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #sessions: WatchSession[] = [];
  readonly #current = new Set<WatchSession>();
  /** It only waits for the last events. */
  #isEnding = false;
  #isStopped = false;
  #failure: unknown;

  constructor(machines: () => readonly SimMachine[], past: Past, dice: Dice, scheduler: Scheduler) {
    this.#machines = machines;
    this.#past = past;
    this.#dice = dice;
    this.#scheduler = scheduler;
    for (let stream = 0; stream < STREAMS; stream++) void this.#run().catch(this.#fail);
  }

  /** Throws what was found wrong. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    for (const session of this.#current) session.check();
  }

  /** Whether its open streams have been told of everything up to this revision. It creates no watches from now on. */
  hasHeardOf(revision: number): boolean {
    this.#isEnding = true;
    return [...this.#current].every(
      ({ isOpen, model }) => !isOpen || (model.hasHeardOf(revision) && !model.isOwedProgress),
    );
  }

  /** All revisions must be known. */
  checkAll(): void {
    for (const { model } of this.#sessions) model.checkAll(this.#past.revisions);
  }

  stop(): void {
    this.#isStopped = true;
    for (const session of this.#current) session.close();
  }

  readonly #fail = (error: unknown): void => {
    this.#failure ??= error;
  };

  async #run(): Promise<void> {
    const dice = this.#dice;
    for (await this.#pause(); !this.#isStopped && !this.#isEnding; await this.#pause()) {
      const machine = dice.pick(this.#machines());
      if (machine?.server === undefined || machine.service === undefined) continue;
      const user = dice.chance(30) ? 'user' : 'root';
      const partBytes = dice.oneOf([3, 40, Number.POSITIVE_INFINITY]);
      const session = new WatchSession(
        { user, partBytes },
        machine,
        machine.server,
        this.#scheduler,
      );
      this.#sessions.push(session);
      this.#current.add(session);
      await this.#use(session);
      session.check();
      session.close();
      this.#current.delete(session);
    }
  }

  async #use(session: WatchSession): Promise<void> {
    const dice = this.#dice;
    for (let left = dice.between(...STEPS); left > 0 && session.isOpen && !this.#isEnding; left--) {
      await this.#act(session);
      if (dice.chance(70)) await this.#pause();
    }
    if (!this.#isEnding && dice.chance(15)) session.halfClose();
    else if (!this.#isEnding && dice.chance(10)) session.sendMalformed();
    do {
      this.#settle(session);
      await this.#pause();
    } while (this.#isEnding && session.isOpen);
  }

  /** Asks for progress, which shows missing events. A watch that has ended or starts later would hold that back. */
  #settle(session: WatchSession): void {
    session.stream?.goOnReading();
    for (const { id, state, wish } of session.model.watches) {
      if (state !== 'active' || wish.startRevision > this.#past.revisions.last) session.cancel(id);
    }
    session.requestProgress();
  }

  /** Asks once, and sends nothing more until the answer comes: a later request would hide that this one was dropped. */
  async #waitForProgress(session: WatchSession): Promise<void> {
    this.#settle(session);
    let endMs = Number.POSITIVE_INFINITY;
    while (session.isOpen && session.model.isOwedProgress) {
      const { nowMs } = this.#scheduler;
      if (this.#isEnding) endMs = Math.min(endMs, nowMs + PROGRESS_MS);
      assert.ok(nowMs < endMs, 'a progress request gets no answer');
      await this.#pause();
    }
  }

  async #act(session: WatchSession): Promise<void> {
    const dice = this.#dice;
    const { watches } = session.model;
    const cancelOne = (): void => session.cancel(dice.pick(watches)?.id ?? 0n);
    switch (dice.weighted(WEIGHTS)) {
      case 'create':
        return watches.length < MOST_WATCHES ? session.create(this.#wish(session)) : cancelOne();
      case 'create several':
        for (let count = watches.length; count < MOST_WATCHES / 2; count++) {
          session.create(this.#wish(session));
        }
        return;
      case 'cancel':
        return cancelOne();
      case 'cancel any id':
        return session.cancel(dice.oneOf(IDS));
      case 'request progress':
        return session.requestProgress();
      case 'wait for progress':
        return this.#waitForProgress(session);
      case 'read the revision':
        return void session.client
          .call(KV.methods.range, REVISION_READ)
          .catch(this.#failUnlessRefused);
      case 'stop reading':
        return session.stream?.stopReading();
      case 'go on reading':
        return session.stream?.goOnReading();
      case 'compact':
        return this.#raceCompaction(session);
      case 'fail to write':
        return session.failWrites(dice.between(1, 3), dice.oneOf([0, 60, 60, 60, 60, 100]));
    }
  }

  async #raceCompaction(session: WatchSession): Promise<void> {
    const revision = this.#past.seenRevision - this.#dice.below(3);
    if (session.user !== 'root' || revision <= session.compactedRevision) return;
    session.stream?.goOnReading();
    session.client.call(KV.methods.compact, { revision }).catch(this.#failUnlessRefused);
    const startRevision = Math.max(1, session.compactedRevision, revision - 2 * LONGEST_PAST);
    const wish = { ...this.#wish(session), ...RESOURCE, watchId: RACE_ID, startRevision };
    for (let left = RACE_ROUNDS; left > 0 && session.compactedRevision < revision; left--) {
      session.cancel(RACE_ID);
      session.create(wish);
      await this.#scheduler.sleep(RACE_INTERVAL_MS);
    }
  }

  readonly #failUnlessRefused = (error: unknown): void => {
    if (!(error instanceof GrpcError)) this.#fail(error);
  };

  #wish(session: WatchSession): Wish {
    const dice = this.#dice;
    const range = this.#range();
    return {
      ...range,
      watchId: dice.chance(25) ? dice.oneOf(IDS) : 0n,
      startRevision: this.#startRevision(session),
      filters: [FilterType.NOPUT, FilterType.NODELETE].filter(() => dice.chance(15)),
      prevKv: dice.chance(50),
      fragment: dice.chance(40),
      progressNotify: dice.chance(range === RESOURCE ? 80 : 30),
    };
  }

  #range(): KeyRange {
    const dice = this.#dice;
    const [low = '', high = ''] = [dice.oneOf(BOUNDS), dice.oneOf(BOUNDS)].sort();
    const ranges = {
      resource: RESOURCE,
      // An empty key stands for the first possible one.
      everything: { key: dice.oneOf(['', '\0']), rangeEnd: '\0' },
      one: { key: low, rangeEnd: '' },
      from: { key: high, rangeEnd: '\0' },
      between: { key: low, rangeEnd: high },
      empty: { key: 'register/3', rangeEnd: 'register/1' },
    };
    return ranges[
      dice.weighted({ resource: 6, everything: 3, one: 5, from: 2, between: 10, empty: 1 })
    ];
  }

  #startRevision({ compactedRevision }: WatchSession): number {
    const dice = this.#dice;
    const { last } = this.#past.revisions;
    const oldest = Math.max(1, last - LONGEST_PAST);
    const revisions = {
      now: 0,
      past: dice.between(oldest, last + 1),
      future: last + dice.between(1, LONGEST_FUTURE),
      compacted: Math.max(oldest, compactedRevision + dice.between(-1, 1)),
      negative: -1,
    };
    return revisions[dice.weighted({ now: 8, past: 10, future: 3, compacted: 3, negative: 1 })];
  }

  #pause(): Promise<void> {
    return this.#scheduler.sleep(1 + this.#dice.below(LONGEST_PAUSE_MS));
  }
}
