import type { Clock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { encodeSpans } from './otlp.js';
import type { Attributes, Span } from './span.js';

/** Limit of waiting spans; further ones are dropped. With some hundred bytes each, they take a megabyte. */
export const MAX_WAITING = 2048;
const MAX_BATCH = 512;
/** How long spans are collected before they are sent. */
const GATHER_MS = 1000;
/** Delay before the next attempt if the collector did not answer. */
const RETRY_MS = 5000;
/** Minimum interval between log lines about an unreachable collector. */
const WARN_EVERY_MS = 60_000;
/** How long a stopping member waits until its last spans are sent. */
const STOP_TIMEOUT_MS = 1000;

/** Sends encoded spans to a collector. */
export interface Collector {
  /** Rejects with a {@link CollectorUnreachableError} if a later attempt may succeed. */
  send(request: Buffer): Promise<void>;
  close(): void;
}

/** The collector cannot be reached at the moment. */
export class CollectorUnreachableError extends Error {
  override readonly name = 'CollectorUnreachableError';
}

export interface SpanQueueOptions {
  /** Describes the process in traces. */
  readonly resource: Attributes;
  /** The name of the component that created the spans. */
  readonly scope: string;
}

/**
 * Sends spans in batches, one at a time. If the collector cannot be reached, a limited number of spans wait.
 */
export class SpanQueue {
  readonly #options: SpanQueueOptions;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #collector: Collector;
  readonly #waiting: Span[] = [];
  /** An encoded batch that was not accepted yet. */
  #batch: Buffer | undefined;
  #sending: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #dropped = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #stopping: Promise<void> | undefined;

  constructor(
    options: SpanQueueOptions,
    dependencies: {
      readonly clock: Clock;
      readonly logger: Logger;
      readonly collector: Collector;
    },
  ) {
    this.#options = options;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.#collector = dependencies.collector;
  }

  /** Whether the spans of another call fit into the queue. Check this before creating them. */
  admits(): boolean {
    if (this.#waiting.length < MAX_WAITING) return true;
    this.#dropped++;
    return false;
  }

  add(span: Span): void {
    if (this.#stopping !== undefined || this.#waiting.length >= MAX_WAITING) return;
    this.#waiting.push(span);
    this.#plan(GATHER_MS);
  }

  /** Sends the remaining spans, but only for a short time, and accepts no new ones. */
  stop(): Promise<void> {
    this.#stopping ??= this.#end();
    return this.#stopping;
  }

  async #end(): Promise<void> {
    this.#cancelTimer?.();
    const { promise: isOver, resolve } = Promise.withResolvers<void>();
    const cancel = this.#clock.setTimeout(resolve, STOP_TIMEOUT_MS);
    await Promise.race([this.#sendRest(), isOver]);
    cancel();
    this.#collector.close();
  }

  async #sendRest(): Promise<void> {
    await this.#sending;
    while (this.#waiting.length > 0 && (await this.#send()));
  }

  #plan(delayMs: number): void {
    if (this.#stopping !== undefined || this.#sending !== undefined) return;
    if (this.#cancelTimer !== undefined) return;
    this.#cancelTimer = this.#clock.setTimeout(() => {
      this.#cancelTimer = undefined;
      this.#sending = this.#send().then((wasTaken) => {
        this.#sending = undefined;
        const isMore = this.#batch !== undefined || this.#waiting.length > 0;
        if (isMore) this.#plan(wasTaken ? 0 : RETRY_MS);
      });
    }, delayMs);
  }

  /** Sends one batch; returns false if it must be sent again later. */
  async #send(): Promise<boolean> {
    const { resource, scope } = this.#options;
    this.#batch ??= encodeSpans(resource, scope, this.#waiting.splice(0, MAX_BATCH));
    try {
      await this.#collector.send(this.#batch);
    } catch (error) {
      this.#warn(error);
      if (error instanceof CollectorUnreachableError) return false;
    }
    this.#batch = undefined;
    return true;
  }

  #warn(error: unknown): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#warnedAtMs < WARN_EVERY_MS) return;
    this.#warnedAtMs = nowMs;
    const fields = { error: errorText(error), 'dropped-calls': this.#dropped };
    this.#logger.warn('the collector does not accept traces', fields);
  }
}
