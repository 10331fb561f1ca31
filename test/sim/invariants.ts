import { isRootLocked } from '../../src/auth/index.js';
import { checks, takeViolation } from '../../src/base/invariant.js';
import type { MvccStore } from '../../src/mvcc/index.js';
import { RaftInvariantError } from '../../src/raft/index.js';
import { SnapshotRefusedError } from '../../src/server/snapshots/errors.js';
import type { SimMachine } from './member.js';

const DEFECTS = [RaftInvariantError, SnapshotRefusedError, TypeError, RangeError];

/** Of a record, key, revisions and the beginning of its value, which no other value has. */
const HASHED_BYTES = 64;

/** A number for all records that there are. */
function hashOf(store: MvccStore): number {
  let hash = 0;
  for (const record of store.range({ start: '\0', end: '\0' }).records) {
    const end = Math.min(record.length, HASHED_BYTES);
    for (let at = 0; at < end; at++) hash = (Math.imul(hash, 31) + (record[at] as number)) | 0;
  }
  return hash >>> 0;
}

/** Disks fail, and data may be missing; no member may end because it contradicts itself. */
export function isDefect(failure: unknown): boolean {
  // Raft has found that a member lacks what it has promised: that one should not have started.
  if (failure instanceof Error && failure.cause instanceof RaftInvariantError) return true;
  return DEFECTS.some((type) => failure instanceof type);
}

/** For a cluster that was bootstrapped with `--initial-root-password-file`. */
export function checkClosed(machines: readonly SimMachine[]): void {
  for (const { life, server, service } of machines) {
    if (server === undefined || service === undefined) continue;
    if (!server.auth.isEnabled) throw new Error(`${life} serves without authentication`);
    if (isRootLocked(server.auth)) throw new Error(`${life} serves before root has a password`);
  }
}

/**
 * What must hold at every moment: a term has one leader at most, and whoever has applied an entry has the same state
 * after it as everybody else. A member never serves less than it has served before.
 */
export class Invariants {
  readonly #leaders = new Map<number, string>();
  readonly #states = new Map<number, string>();
  /** The last entry that was looked at, by machine. */
  readonly #seen = new Map<string, number>();
  readonly #served = new Map<string, number>();

  constructor() {
    checks.areCostlyOn = true;
    // An earlier simulation in this process may have left one.
    takeViolation();
  }

  /** After a restore or a forced start, terms and indexes occur again. */
  forgetHistory(): void {
    for (const known of [this.#leaders, this.#states, this.#seen, this.#served]) known.clear();
  }

  /** Throws if something does not hold. */
  check(machines: readonly SimMachine[]): void {
    const violation = takeViolation();
    if (violation !== undefined) throw violation;
    for (const machine of machines) {
      const { name, life, server, failure } = machine;
      if (machine.isRepairing && !machine.mayRepair)
        throw new Error(`${life} repairs a store that nobody has damaged`);
      if (isDefect(failure)) throw new Error(`${life} has ended: ${String(failure)}`);
      if (machine.leftTimers.length > 0)
        throw new Error(`a stop of ${name} has left timers: ${machine.leftTimers.join('; ')}`);
      if (server === undefined) continue;
      if (server.isLeader) this.#checkOne(this.#leaders, server.term, name, 'leaders of term');
      const { appliedIndex, store, lessor } = server;
      const { total, unsynced } = store.watcherCounts;
      if (unsynced < 0 || unsynced > total)
        throw new Error(`${life} counts ${unsynced} slow watchers among ${total}`);
      // The state of a snapshot is on its way in.
      if (!store.isReadable) continue;
      if (machine.service !== undefined) {
        const served = this.#served.get(name) ?? 0;
        if (appliedIndex < served)
          throw new Error(`${life} serves entry ${appliedIndex} after ${served}`);
        this.#served.set(name, appliedIndex);
      }
      if (appliedIndex === this.#seen.get(name)) continue;
      // It is for the member and its clients to come upon the damage.
      if (machine.hasDamagedStore) continue;
      this.#seen.set(name, appliedIndex);
      const { revision, compactedRevision } = store;
      const records = `${hashOf(store).toString(16)} at revision ${revision}`;
      const users = `users at ${server.auth.revision}, root has ${server.auth.user('root')?.password}`;
      const state = `${records}, compacted at ${compactedRevision}, ${lessor.size} leases, ${users}`;
      this.#checkOne(this.#states, appliedIndex, state, 'states after entry');
    }
  }

  #checkOne<T>(known: Map<number, T>, key: number, value: T, what: string): void {
    const first = known.get(key);
    if (first === undefined) known.set(key, value);
    else if (first !== value) throw new Error(`two ${what} ${key}: ${first} and ${value}`);
  }
}
