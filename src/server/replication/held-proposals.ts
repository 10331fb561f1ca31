import type { Clock } from '../../base/clock.js';
import { type Message, NO_NODE, ProposalDroppedError } from '../../raft/index.js';

/** Members that forward a proposal give up after 7 s or more. It must not be applied after that. */
export const MAX_HELD_MS = 5000;
const MAX_HELD_BYTES = 64 * 1024 * 1024;
const MAX_HELD = 10_000;

interface HeldProposal {
  readonly message: Message;
  readonly sizeBytes: number;
  readonly untilMs: number;
}

/**
 * Proposals that other members have forwarded to this one while Raft does not accept them, for example during
 * a leadership transfer. Their senders are not told that a proposal was dropped, so clients would wait until
 * they time out. These proposals are retried. A stamped one counts only while the term lasts, and its sender repeats it
 * otherwise. Those of etcd and kvorum up to 0.4.0 reach the next leader from here.
 */
export class HeldProposals {
  readonly #clock: Clock;
  #held: HeldProposal[] = [];
  #heldBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** Keeps a proposal that was dropped with `error`, if the reason is temporary and there is room. */
  add(message: Message, error: ProposalDroppedError): void {
    let sizeBytes = 0;
    for (const { data } of message.entries) sizeBytes += data.length;
    const isFull = this.#held.length >= MAX_HELD || this.#heldBytes + sizeBytes > MAX_HELD_BYTES;
    if (!error.isTemporary || isFull) return;
    // Forward it as this member's own proposal: the next leader may be its original sender, which would not
    // accept a message from itself.
    const own = { ...message, from: NO_NODE };
    this.#held.push({ message: own, sizeBytes, untilMs: this.#clock.nowMs() + MAX_HELD_MS });
    this.#heldBytes += sizeBytes;
  }

  /** Passes the proposals to `step` in order until one is dropped again; that one and the rest are kept. */
  retry(step: (message: Message) => void): void {
    while (this.#held.length > 0) {
      const [first] = this.#held;
      if (first === undefined) return;
      try {
        if (first.untilMs > this.#clock.nowMs()) step(first.message);
      } catch (error) {
        if (!(error instanceof ProposalDroppedError)) throw error;
        if (error.isTemporary) return;
      }
      this.#held.shift();
      this.#heldBytes -= first.sizeBytes;
    }
  }
}
