/** Links that fail without an error, and what TCP makes of them. */
import type { Dice } from '../support/dice.js';
import type { Scheduler } from './scheduler.js';

/** What fits into one packet of a link with a wrong MTU. */
export const SMALL_BYTES = 1400;
/** A reader gives a stream up after so much silence: `ioTimeoutMs` in src/peer/options.ts. */
export const STREAM_TIMEOUT_MS = 5000;
/** How often TCP sends a lost packet again. */
export const RETRANSMIT_MS = 200;
/** On a slow link, a message arrives in parts that take this long. */
export const PART_MS = 50;
/** No connection of a member outlasts a stall of this length. */
const LONGEST_STALL_MS = 60_000;

/** What is wrong with one direction of a link. */
export interface LinkFault {
  /** Since then nothing passes, and the sender is not told. */
  readonly deadSinceMs?: number;
  readonly losesLarge?: boolean;
  /** The handshake of TLS is large too, so no request passes in either direction. */
  readonly losesHandshakes?: boolean;
  /** The rate of each connection. They do not compete. */
  readonly bytesPerMs?: number;
  readonly delayMs?: number;
  /** TCP sends these packets again, so they show as stalls, and a long stall as a lost connection. */
  readonly lostPacketsPercent?: number;
  /** Requests and snapshots that begin in this direction fail at once. Raft's streams go on. */
  readonly refusesNew?: boolean;
}

export const isLate = (fault: LinkFault | undefined): boolean =>
  fault?.delayMs !== undefined || fault?.lostPacketsPercent !== undefined;

/**
 * What delay and packet loss add to the time that so many bytes take. The packets that follow a lost one make TCP
 * repeat it at once. The last packet, and each that is lost twice, waits for a timer that doubles (RFC 6298).
 */
export function latenessMs(fault: LinkFault | undefined, sizeBytes: number, dice: Dice): number {
  const { delayMs = 0, lostPacketsPercent: percent } = fault ?? {};
  if (percent === undefined) return delayMs;
  let longestMs = 0;
  for (let left = Math.max(1, Math.ceil(sizeBytes / SMALL_BYTES)); left > 0; left--) {
    if (left > 1 && !dice.chance(percent)) continue;
    let stallMs = 0;
    while (stallMs < LONGEST_STALL_MS && dice.chance(percent))
      stallMs = 2 * stallMs + RETRANSMIT_MS;
    longestMs = Math.max(longestMs, stallMs);
  }
  return delayMs + longestMs;
}

export function passes(fault: LinkFault | undefined, sizeBytes: number): boolean {
  if (fault?.deadSinceMs !== undefined) return false;
  return fault?.losesLarge !== true || sizeBytes <= SMALL_BYTES;
}

/** The two ends of a connection, and the link between them. */
export interface ConnectionEnds {
  fault(): LinkFault | undefined;
  isSenderAlive(): boolean;
  /** The reader has given the connection up and dialled again. What was on its way is lost. */
  reopened(): void;
}

interface Frame {
  readonly sizeBytes: number;
  readonly label: string | undefined;
  readonly arrive: () => void;
  /** It arrives no earlier, unless the link heals. */
  readonly dueMs: number;
}

/**
 * One stream of messages. They arrive in order, so one that is lost blocks all that follow. Then either the link heals
 * and all arrive late, or the reader gives up after {@link STREAM_TIMEOUT_MS}. The sender hears of that only when the
 * reader's new request reaches it.
 */
export class SimConnection {
  readonly #scheduler: Scheduler;
  readonly #dice: Dice;
  readonly #ends: ConnectionEnds;
  #frames: Frame[] = [];
  #partialBytes = 0;
  #isGivenUp = false;

  constructor(scheduler: Scheduler, dice: Dice, ends: ConnectionEnds) {
    this.#scheduler = scheduler;
    this.#dice = dice;
    this.#ends = ends;
  }

  /** How much of an incomplete message has arrived. */
  get partialBytes(): number {
    return this.#partialBytes;
  }

  /** Whether a message with this label is on its way. */
  carries(label: string): boolean {
    return this.#frames.some((frame) => frame.label === label);
  }

  /** On a healthy link, `arrive` is called at once. */
  send(sizeBytes: number, arrive: () => void, label?: string): void {
    if (this.#isGivenUp) return;
    const dueMs = this.#scheduler.nowMs + latenessMs(this.#ends.fault(), sizeBytes, this.#dice);
    if (this.#frames.push({ sizeBytes, label, arrive, dueMs }) === 1) this.#advance();
  }

  #advance(blockedMs = 0): void {
    for (let frame = this.#frames[0]; frame !== undefined; frame = this.#frames[0]) {
      const fault = this.#ends.fault();
      const earlyMs = isLate(fault) ? Math.ceil(frame.dueMs - this.#scheduler.nowMs) : 0;
      const waitMs = Math.min(RETRANSMIT_MS, passes(fault, frame.sizeBytes) ? earlyMs : Infinity);
      if (waitMs > 0) {
        if (blockedMs >= STREAM_TIMEOUT_MS) this.#giveUp();
        else this.#later(waitMs, () => this.#advance(blockedMs + waitMs));
        return;
      }
      const missingBytes = frame.sizeBytes - this.#partialBytes;
      if (fault?.bytesPerMs !== undefined && missingBytes > 0) {
        const partBytes = Math.min(missingBytes, Math.ceil(PART_MS * fault.bytesPerMs));
        this.#later(partBytes / fault.bytesPerMs, () => {
          this.#partialBytes += partBytes;
          this.#advance();
        });
        return;
      }
      this.#frames.shift();
      this.#partialBytes = 0;
      blockedMs = 0;
      frame.arrive();
    }
  }

  #giveUp(): void {
    this.#frames = [];
    this.#partialBytes = 0;
    this.#isGivenUp = !passes(this.#ends.fault(), 0);
    if (this.#isGivenUp) this.#later(RETRANSMIT_MS, () => this.#giveUp());
    else this.#ends.reopened();
  }

  #later(delayMs: number, run: () => void): void {
    this.#scheduler.after(delayMs, () => {
      if (this.#ends.isSenderAlive()) run();
    });
  }
}
