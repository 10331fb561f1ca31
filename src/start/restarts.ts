import type { Clock } from '../base/clock.js';
import { backOffMs, Scope } from '../base/scope.js';
import type { Call } from '../peer/index.js';
import type { Repairs } from '../server/options.js';
import { damageBehind } from '../storage/backend/index.js';
import type { FullDisk } from './full-disk.js';
import { LateCallError } from './late-calls.js';

/** A disk that keeps damaging what it gets must not keep the other members busy. */
const PAUSES = { firstMs: 250, longestMs: 60_000 };
/** After this time without damage, the next restart has no pause again. */
const CALM_MS = 10 * 60_000;

export interface Stoppable {
  stop(): Promise<void>;
  /** Rejects if an error has caused the stop. */
  readonly stopped: Promise<void>;
}

/**
 * Restarts a member within its process. A member that finds damage in its store closes everything,
 * so that clients and the leadership move to other members. Its next start repairs the store.
 * So does one whose disk is full; its next start comes when there is space.
 * An unused cluster of one starts again to give way to the cluster that lists it.
 */
export class Restarts implements Repairs {
  isUnderWay = false;
  completed = 0;
  hasOpened = false;
  lateCall: Call | undefined;
  readonly #scope: Scope;
  readonly #fullDisk: FullDisk | undefined;
  #lacksSpace = false;
  #recentDamages = 0;
  #damagedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, fullDisk?: FullDisk) {
    this.#fullDisk = fullDisk;
    this.#scope = new Scope(clock);
  }

  get signal(): AbortSignal {
    return this.#scope.signal;
  }

  /** Whether the last run or start has failed on a full disk. Then the next start begins with {@link untilFreeSpace}. */
  get lacksSpace(): boolean {
    return this.#lacksSpace;
  }

  /** Rejects at a stop. */
  async untilFreeSpace(): Promise<void> {
    await this.#fullDisk?.wait(this.#scope);
  }

  /**
   * Resolves when the member runs for the first time. `startOnce` opens it with this object as its
   * `repairs`, and leaves nothing open if it fails.
   */
  async run<Member extends Stoppable>(
    startOnce: () => Promise<Member>,
  ): Promise<Stoppable & { current(): Member }> {
    let member = await this.#start(startOnce);
    let starting: Promise<Member> = Promise.resolve(member);
    const keepRunning = async (): Promise<void> => {
      for (;;) {
        try {
          return await member.stopped;
        } catch (error) {
          starting = this.#pauseAfter(error).then(() => this.#start(startOnce));
          try {
            member = await starting;
          } catch (failure) {
            // A stop ends the start with some error. The note on the disk keeps the damage known.
            const isKnown =
              this.#lacksSpace ||
              error instanceof LateCallError ||
              damageBehind(error) !== undefined;
            if (this.signal.aborted && isKnown) return;
            throw failure;
          }
        }
      }
    };
    const stopped = keepRunning();
    // Only some callers wait for this promise, so an error must not count as unhandled.
    stopped.catch(() => {});
    const stop = async (): Promise<void> => {
      this.#scope.close();
      await (await starting.catch(() => undefined))?.stop();
    };
    return { current: () => member, stop, stopped };
  }

  async #start<Member>(startOnce: () => Promise<Member>): Promise<Member> {
    for (;;) {
      try {
        const member = await startOnce();
        this.#lacksSpace = false;
        return member;
      } catch (error) {
        await this.#pauseAfter(error);
      }
    }
  }

  /** Rethrows the failure unless a new start can repair it. */
  async #pauseAfter(failure: unknown): Promise<void> {
    if (failure instanceof LateCallError) {
      this.lateCall = failure.call;
      return await this.#scope.sleep(PAUSES.firstMs);
    }
    if (damageBehind(failure) === undefined) {
      if (this.signal.aborted || (await this.#fullDisk?.isCauseOf(failure)) !== true) throw failure;
      this.#lacksSpace = true;
      return;
    }
    this.#lacksSpace = false;
    this.isUnderWay = true;
    const nowMs = this.#scope.nowMs();
    this.#recentDamages = nowMs - this.#damagedMs > CALM_MS ? 0 : this.#recentDamages + 1;
    this.#damagedMs = nowMs;
    await this.#scope.sleep(backOffMs(PAUSES, this.#recentDamages));
  }
}
