import { unlessAborted } from '../../base/abort.js';
import type { Scope } from '../../base/scope.js';
import type { Message, NodeId, SnapshotMetadata } from '../../raft/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { SnapshotRefusedError } from './errors.js';
import type { IncomingSnapshots } from './incoming-snapshots.js';
import type { SnapshotTraffic } from './traffic.js';

const CHECKS_PER_ELECTION_TIMEOUT = 4;

export interface SnapshotArrivalsDependencies {
  readonly scope: Scope;
  readonly incoming: Pick<IncomingSnapshots, 'save'>;
  readonly traffic: Pick<SnapshotTraffic, 'began' | 'ended'>;
  readonly driver: Pick<RaftDriver, 'term' | 'committedIndex'>;
}

interface Arrival {
  readonly message: Message;
  readonly position: SnapshotMetadata;
  /** Aborted to read no more of it. That does not affect one whose last byte has arrived. */
  readonly reading: AbortController;
  /** If not, its sender does not know what this member has, and learns it only from Raft's answer. */
  readonly wasNeeded: boolean;
  waitsForSender: boolean;
  sizeBytes: number;
}

/**
 * Decides which snapshot this member receives while the leader changes. It receives one at a time.
 *
 * 1. A snapshot that has arrived is used, whoever leads by then.
 * 2. A change of the leader ends one that is still arriving. Its sender may have lost the leadership for being slow.
 * 3. A second one of the same term waits. An etcd sends one more for each that fails, also for a failure from an earlier
 *    term, so ending or refusing either would go on for ever.
 */
export class SnapshotArrivals {
  readonly #checkMs: number;
  readonly #dependencies: SnapshotArrivalsDependencies;
  /** The newest, until it has failed or is staged. */
  #arrival: Arrival | undefined;
  #cancelChecks = (): void => {};

  constructor(
    options: { readonly electionTimeoutMs: number },
    dependencies: SnapshotArrivalsDependencies,
  ) {
    this.#checkMs = options.electionTimeoutMs / CHECKS_PER_ELECTION_TIMEOUT;
    this.#dependencies = dependencies;
  }

  /** Whether this member is writing a snapshot, as opposed to waiting for its next piece. */
  get isStoring(): boolean {
    return this.#arrival?.waitsForSender === false;
  }

  /** How much of that member's snapshot has arrived. */
  bytesFrom(id: NodeId): number {
    return id === this.#arrival?.message.from ? this.#arrival.sizeBytes : 0;
  }

  /** Stages the database of a snapshot. Rejects like {@link IncomingSnapshots.save}, and if it is ended. */
  async save(message: Message, database: AsyncIterable<Buffer>): Promise<void> {
    const { scope, incoming, traffic, driver } = this.#dependencies;
    const { committedIndex } = driver;
    while (this.#isReceivingIn(message.term)) await scope.sleep(this.#checkMs);
    const arrival = this.#begin(message, committedIndex);
    traffic.began(message.from);
    let isStaged = false;
    try {
      await incoming.save(arrival.position, piecesOf(arrival, database));
      isStaged = true;
    } finally {
      if (this.#arrival === arrival) this.#forget();
      traffic.ended(message.from, isStaged);
    }
  }

  #isReceivingIn(term: number): boolean {
    const arrival = this.#arrival;
    const isCurrent = term >= this.#dependencies.driver.term;
    return isCurrent && arrival?.message.term === term;
  }

  /** `committedIndex` is this member's when the snapshot was offered. */
  #begin(message: Message, committedIndex: number): Arrival {
    const { scope, driver } = this.#dependencies;
    const { term, snapshot } = message;
    if (snapshot === undefined) throw new Error('a snapshot message without a snapshot');
    if (term < Math.max(driver.term, this.#arrival?.message.term ?? 0)) throw formerLeader();
    this.#arrival?.reading.abort(new SnapshotRefusedError('a newer snapshot has begun'));
    this.#forget();
    const arrival: Arrival = {
      message,
      position: snapshot.metadata,
      reading: new AbortController(),
      wasNeeded: snapshot.metadata.index > committedIndex,
      waitsForSender: false,
      sizeBytes: 0,
    };
    this.#arrival = arrival;
    this.#cancelChecks = scope.setInterval(() => this.#check(arrival), this.#checkMs);
    return arrival;
  }

  #check(arrival: Arrival): void {
    const { driver } = this.#dependencies;
    const { message, position } = arrival;
    if (message.term < driver.term) arrival.reading.abort(formerLeader());
    else if (arrival.wasNeeded && position.index <= driver.committedIndex) {
      arrival.reading.abort(new SnapshotRefusedError('this member has its entries by now'));
    }
  }

  #forget(): void {
    this.#cancelChecks();
    this.#arrival = undefined;
  }
}

const formerLeader = (): Error => new SnapshotRefusedError('its sender is no longer the leader');

/** The pieces of a database, which keep `arrival` up to date. */
async function* piecesOf(
  arrival: Arrival,
  database: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  const pieces = database[Symbol.asyncIterator]();
  for (;;) {
    arrival.waitsForSender = true;
    const next = await nextUnlessAborted(pieces, arrival.reading.signal);
    arrival.waitsForSender = false;
    if (next.done === true) break;
    arrival.sizeBytes += next.value.length;
    yield next.value;
  }
}

/** A sender that is paused or cut off would keep a plain `next()` waiting until its connection times out. */
function nextUnlessAborted(
  pieces: AsyncIterator<Buffer>,
  signal: AbortSignal,
): Promise<IteratorResult<Buffer>> {
  signal.throwIfAborted();
  return unlessAborted(pieces.next(), signal);
}
