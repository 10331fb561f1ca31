import {
  Lease,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
} from '../../src/proto/generated/etcdserverpb.js';
import type { Dice } from '../support/dice.js';
import type { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

const { leaseGrant, leaseKeepAlive } = Lease.methods;
const RENEWALS_PER_TTL = 3;
const RETRY_MS = 200;
const LEASES_PER_CLIENT = 1_000_000;
/** A member's clock may be so much too fast, in parts of the whole. */
export const CLOCK_ERROR = 0.02;

export interface LeaseClientOptions {
  /** Another one for each. */
  readonly number: number;
  readonly longestTtlSeconds: number;
}

/**
 * Keeps one lease after the other alive for a while. None may end before the time that the last answer has given it,
 * counted from when it was asked for.
 */
export class LeaseClient {
  readonly #options: LeaseClientOptions;
  readonly #clients: () => readonly SimClient[];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  #id: bigint;
  #ttlSeconds = 0;
  /** Whoever has applied this entry knows the lease, until it ends. */
  #grantedIndex = Number.POSITIVE_INFINITY;
  #promisedUntilMs = 0;
  #isStopped = false;
  /** A lease that a renewal has not found, although it had time left. */
  #missedId: bigint | undefined;
  /** How often a lease was renewed. */
  renewals = 0;

  constructor(
    options: LeaseClientOptions,
    clients: () => readonly SimClient[],
    dice: Dice,
    scheduler: Scheduler,
  ) {
    this.#id = BigInt(options.number * LEASES_PER_CLIENT);
    this.#options = options;
    this.#clients = clients;
    this.#dice = dice;
    this.#scheduler = scheduler;
    void this.#run();
  }

  /** Throws if the lease has ended early. */
  check(machines: readonly SimMachine[]): void {
    if (this.#missedId !== undefined) throw new Error(`a renewal missed lease ${this.#missedId}`);
    if (this.#scheduler.nowMs >= this.#promisedUntilMs) return;
    for (const { life, server } of machines) {
      if (server === undefined || server.appliedIndex < this.#grantedIndex) continue;
      if (!server.store.isReadable || server.lessor.get(this.#id) !== undefined) continue;
      const leftMs = this.#promisedUntilMs - this.#scheduler.nowMs;
      throw new Error(`lease ${this.#id} ended ${leftMs.toFixed(0)} ms early at ${life}`);
    }
  }

  /** Asks for nothing more: the last lease ends by itself. */
  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const renewals = this.#dice.between(0, 6);
      await this.#grant();
      // As clients do: they keep to a member as long as it answers. Others look for another one each time.
      const kept = this.#dice.chance(50) ? this.#dice.pick(this.#clients()) : undefined;
      // A session renews at once, when the leader may not know of the commit yet.
      if (renewals > 0 && !this.#isStopped) this.#renew(kept);
      for (let renewal = 0; renewal < renewals && !this.#isStopped; renewal++) {
        await this.#scheduler.sleep((this.#ttlSeconds * 1000) / RENEWALS_PER_TTL);
        this.#renew(kept);
      }
      await this.#scheduler.sleep(this.#ttlSeconds * 1000);
      this.#grantedIndex = Number.POSITIVE_INFINITY;
    }
  }

  async #grant(): Promise<void> {
    while (!this.#isStopped) {
      this.#id++;
      this.#ttlSeconds = this.#dice.between(1, this.#options.longestTtlSeconds);
      const askedAtMs = this.#scheduler.nowMs;
      const client = this.#dice.pick(this.#clients());
      try {
        const request = { id: this.#id, ttl: this.#ttlSeconds };
        const { ttl } = (await client?.call(leaseGrant, request)) ?? { ttl: 0 };
        this.#promise(askedAtMs, ttl);
        this.#grantedIndex = client?.appliedIndex ?? Number.POSITIVE_INFINITY;
        return;
      } catch {
        await this.#scheduler.sleep(RETRY_MS);
      }
    }
  }

  #promise(askedAtMs: number, ttlSeconds: number): void {
    const untilMs = askedAtMs + ttlSeconds * 1000 * (1 - CLOCK_ERROR);
    this.#promisedUntilMs = Math.max(this.#promisedUntilMs, untilMs);
  }

  #renew(kept: SimClient | undefined): void {
    const id = this.#id;
    const askedAtMs = this.#scheduler.nowMs;
    const client = kept ?? this.#dice.pick(this.#clients());
    const stream = client?.open(leaseKeepAlive.path, {
      take: (message) => {
        const { ttl } = LeaseKeepAliveResponse.decode(message);
        if (id === this.#id && ttl > 0) {
          this.renewals++;
          this.#promise(askedAtMs, ttl);
        } else if (id === this.#id && this.#scheduler.nowMs < this.#promisedUntilMs) {
          this.#missedId = id;
        }
        stream?.cancel();
      },
      ended: () => {},
    });
    stream?.send(LeaseKeepAliveRequest.encode({ id }));
  }
}
