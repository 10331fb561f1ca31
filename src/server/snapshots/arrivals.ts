import type { Scope } from '../../base/scope.js';
import type { Message, NodeId, SnapshotMetadata } from '../../raft/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import { SnapshotRefusedError } from './errors.js';
import type { IncomingSnapshots } from './incoming-snapshots.js';
import type { SnapshotTraffic } from './traffic.js';

/** Silence is counted in checks and not read from the clock, so that a pause of this process is not blamed on the sender. */
const CHECKS_PER_ELECTION_TIMEOUT = 4;

export interface SnapshotArrivalsDependencies {
  readonly scope: Scope;
  readonly incoming: Pick<IncomingSnapshots, 'save'>;
  readonly traffic: Pick<SnapshotTraffic, 'began' | 'ended'>;
  readonly driver: Pick<RaftDriver, 'term' | 'leader' | 'committedIndex' | 'awaitsSnapshot'>;
}

interface Arrival {
  readonly message: Message;
  readonly position: SnapshotMetadata;
  /** Aborted to read no more of it. That does not affect one whose last byte has arrived. */
  readonly reading: AbortController;
  /** A new leader may wait for it, and does not end it by being elected. */
  outlastsTerm: boolean;
  /** If not, its sender does not know what this member has, and learns it only from Raft's answer. */
  readonly wasNeeded: boolean;
  state: 'waits for sender' | 'stores' | 'staged';
  sizeBytes: number;
  idleChecks: number;
}

/**
 * Decides which snapshot this member receives while the leader changes. It receives one at a time.
 *
 * 1. A snapshot that has arrived is used, whoever leads by then.
 * 2. The first change of the leader ends one that is still arriving. Its sender may have lost the leadership for being slow.
 * 3. The next one outlasts further changes, or else a leadership that moves now and then would let none end. This
 *    member names it in its responses, and a leader whose log continues it waits for it (`OutgoingSnapshots`).
 * 4. If a later leader sends one all the same, that ends the one before.
 * 5. A second one of the same term waits. An etcd sends one more for each that fails, also for a failure from an earlier
 *    term, so ending or refusing either would go on for ever.
 */
export class SnapshotArrivals {
  readonly #checkMs: number;
  readonly #dependencies: SnapshotArrivalsDependencies;
  /** The newest, until it has failed or has been installed. */
  #arrival: Arrival | undefined;
  /** Resolves when all earlier ones have been staged or removed. */
  #saving: Promise<unknown> = Promise.resolve();
  /** The term of the first one since the last that was staged. */
  #firstTerm: number | undefined;
  #cancelChecks = (): void => {};

  constructor(
    options: { readonly electionTimeoutMs: number },
    dependencies: SnapshotArrivalsDependencies,
  ) {
    this.#checkMs = options.electionTimeoutMs / CHECKS_PER_ELECTION_TIMEOUT;
    this.#dependencies = dependencies;
  }

  /** The index of a snapshot that outlasts its term and has advanced within an election timeout; else 0. */
  get expectedIndex(): number {
    const arrival = this.#arrival;
    const advances = arrival !== undefined && arrival.idleChecks < CHECKS_PER_ELECTION_TIMEOUT;
    return advances && arrival.outlastsTerm ? arrival.position.index : 0;
  }

  /** Whether this member is writing a snapshot, as opposed to waiting for its next piece. */
  get isStoring(): boolean {
    return this.#arrival?.state === 'stores';
  }

  /** How much of that member's snapshot has arrived. A former leader's also counts for the present one, which waits for it. */
  bytesFrom(id: NodeId): number {
    const arrival = this.#arrival;
    const counts = id === arrival?.message.from || id === this.#dependencies.driver.leader;
    return counts ? (arrival?.sizeBytes ?? 0) : 0;
  }

  /** Stages the database of a snapshot. Rejects like {@link IncomingSnapshots.save}, and if it is ended. */
  async save(message: Message, database: AsyncIterable<Buffer>): Promise<void> {
    const { scope, incoming, traffic, driver } = this.#dependencies;
    const { committedIndex } = driver;
    while (this.#isReceivingIn(message.term)) await scope.sleep(this.#checkMs);
    const arrival = this.#begin(message, committedIndex);
    const saving = this.#saving.then(() =>
      incoming.save(arrival.position, piecesOf(arrival, database)),
    );
    this.#saving = saving.catch(() => {});
    traffic.began(message.from);
    try {
      await saving;
      arrival.state = 'staged';
      this.#firstTerm = undefined;
    } catch (error) {
      if (this.#arrival === arrival) this.#forget();
      throw error;
    } finally {
      traffic.ended(message.from, arrival.state === 'staged');
    }
  }

  #isReceivingIn(term: number): boolean {
    const arrival = this.#arrival;
    const isCurrent = term >= this.#dependencies.driver.term;
    return isCurrent && arrival?.message.term === term && arrival.state !== 'staged';
  }

  /** `committedIndex` is this member's when the snapshot was offered. */
  #begin(message: Message, committedIndex: number): Arrival {
    const { scope, driver } = this.#dependencies;
    const { term, snapshot } = message;
    if (snapshot === undefined) throw new Error('a snapshot message without a snapshot');
    if (term < Math.max(driver.term, this.#arrival?.message.term ?? 0)) throw formerLeader();
    this.#arrival?.reading.abort(new SnapshotRefusedError('a newer snapshot has begun'));
    this.#forget();
    this.#firstTerm ??= term;
    const arrival: Arrival = {
      message,
      position: snapshot.metadata,
      reading: new AbortController(),
      outlastsTerm: term > this.#firstTerm,
      wasNeeded: snapshot.metadata.index > committedIndex,
      state: 'stores',
      sizeBytes: 0,
      idleChecks: 0,
    };
    this.#arrival = arrival;
    this.#cancelChecks = scope.setInterval(() => this.#check(arrival), this.#checkMs);
    return arrival;
  }

  #check(arrival: Arrival): void {
    const { driver } = this.#dependencies;
    const { message, position, state } = arrival;
    const isAtWork = state === 'stores' || driver.awaitsSnapshot(position.index);
    arrival.idleChecks = isAtWork ? 0 : arrival.idleChecks + 1;
    if (state === 'staged' && this.expectedIndex === 0) this.#forget();
    if (message.term < driver.term && !arrival.outlastsTerm) arrival.reading.abort(formerLeader());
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
    arrival.state = 'waits for sender';
    const next = await nextUnlessAborted(pieces, arrival.reading.signal);
    arrival.state = 'stores';
    arrival.idleChecks = 0;
    if (next.done === true) break;
    arrival.sizeBytes += next.value.length;
    yield next.value;
  }
  arrival.outlastsTerm = true;
}

/** A sender that is paused or cut off would keep a plain `next()` waiting until its connection times out. */
function nextUnlessAborted(
  pieces: AsyncIterator<Buffer>,
  signal: AbortSignal,
): Promise<IteratorResult<Buffer>> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<IteratorResult<Buffer>>();
  const abort = (): void => reject(signal.reason);
  signal.addEventListener('abort', abort);
  pieces.next().then(resolve, reject);
  return promise.finally(() => signal.removeEventListener('abort', abort));
}
