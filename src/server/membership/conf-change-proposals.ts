import { EtcdError } from '../../base/errors.js';
import type { Scope } from '../../base/scope.js';
import type { Member, MembershipChange } from '../../membership/index.js';
import { type ConfChange, ProposalDroppedError } from '../../raft/index.js';
import type { Wal } from '../../storage/wal/index.js';
import type { RaftDriver } from '../replication/raft-driver.js';
import type { RequestIds } from '../replication/request-id.js';
import type { RequestTimeouts } from '../replication/request-timeouts.js';
import type { ConfChangeOutcome } from './conf-change-applier.js';
import { toConfChange } from './conf-changes.js';

/** When to propose a change again that Raft has dropped or replaced with an entry without effect. */
const RETRY_MS = 500;

export interface ConfChangeProposalDependencies {
  readonly scope: Scope;
  readonly ids: Pick<RequestIds, 'nextFull'>;
  readonly driver: Pick<RaftDriver, 'proposeConfChange'>;
  readonly timeouts: Pick<RequestTimeouts, 'error'>;
  readonly wal: Pick<Wal, 'sync'>;
}

interface Waiter {
  readonly resolve: (members: readonly Member[]) => void;
  readonly reject: (error: unknown) => void;
  cancelRetry: () => void;
  cancelDeadline: () => void;
}

interface Answer {
  readonly index: number;
  readonly outcome: ConfChangeOutcome;
}

/**
 * Proposes changes of the membership. Each call waits until its entry is applied, and then until Raft knows
 * that, because Raft accepts no further change before.
 *
 * If another change is not applied yet, Raft replaces the new one with an entry without effect and reports
 * nothing. So a change without a result is proposed again with the same id; if the first copy was applied,
 * the members refuse the second one. Updates of URLs and of the witness have no such protection, so they are
 * not repeated once Raft has accepted them.
 * (There is a rare case in which an addition is refused, then its obstacle
 * disappears, and then the second copy is applied. To the client, which has received an error, this looks
 * like an addition by somebody else.)
 *
 * A snapshot can contain a change whose entry is then never applied here. So its installation ends all calls.
 */
export class ConfChangeProposals {
  readonly #dependencies: ConfChangeProposalDependencies;
  readonly #waiting = new Map<bigint, Waiter>();
  /** Results of applied entries that Raft does not know to be applied yet; at most one per waiting call. */
  #answers: Answer[] = [];

  constructor(dependencies: ConfChangeProposalDependencies) {
    this.#dependencies = dependencies;
    dependencies.scope.onClose(() => this.#endAll('Stopped'));
  }

  /**
   * Resolves with all members once the change is applied. After `deadlineMs` it rejects; the change may still
   * be applied later.
   * @throws EtcdError the reason of a refusal, Timeout or a similar error, or Stopped
   */
  propose(change: MembershipChange, deadlineMs: number): Promise<readonly Member[]> {
    if (this.#dependencies.scope.isClosed) return Promise.reject(new EtcdError('Stopped'));
    const { scope, ids, timeouts } = this.#dependencies;
    const startedAtMs = scope.nowMs();
    const id = ids.nextFull();
    return new Promise((resolve, reject) => {
      const waiter: Waiter = { resolve, reject, cancelRetry() {}, cancelDeadline() {} };
      this.#waiting.set(id, waiter);
      waiter.cancelDeadline = scope.setTimeout(
        () => this.#take(id)?.reject(timeouts.error(startedAtMs)),
        Math.max(0, deadlineMs - startedAtMs),
      );
      this.#tryPropose(id, toConfChange(id, change), !['update', 'witness'].includes(change.kind));
    });
  }

  #tryPropose(id: bigint, change: ConfChange, isRepeatable: boolean): void {
    const { scope, driver } = this.#dependencies;
    let isAccepted = false;
    try {
      driver.proposeConfChange(change);
      isAccepted = true;
    } catch (error) {
      // Without a leader, keep the proposal and retry later.
      if (!(error instanceof ProposalDroppedError)) {
        this.#take(id)?.reject(error);
        return;
      }
    }
    // In a cluster with one member, the change may be applied within the call.
    const waiter = this.#waiting.get(id);
    if (waiter === undefined || (isAccepted && !isRepeatable)) return;
    waiter.cancelRetry = scope.setTimeout(
      () => this.#tryPropose(id, change, isRepeatable),
      RETRY_MS,
    );
  }

  /** The entry at `index` was applied with this outcome. */
  applied(index: number, outcome: ConfChangeOutcome): void {
    if (!this.#waiting.has(outcome.changeId)) return;
    this.#answers.push({ index, outcome });
  }

  /**
   * Raft knows that entries up to `index` are applied. The answer waits until the commit index is durable: the client may
   * delete a removed member at once, and this one would need its vote after a crash.
   */
  advanced(index: number): void {
    if (this.#answers.length === 0 || this.#dependencies.scope.isClosed) return;
    const due = this.#answers.filter((answer) => answer.index <= index);
    this.#answers = this.#answers.filter((answer) => answer.index > index);
    for (const { outcome } of due) {
      this.#waiting.get(outcome.changeId)?.cancelRetry();
      this.#dependencies.wal.sync(() => this.#answer(outcome));
    }
  }

  #answer({ changeId, error, members }: ConfChangeOutcome): void {
    const waiter = this.#take(changeId);
    if (error === null) waiter?.resolve(members);
    else waiter?.reject(error);
  }

  #take(id: bigint): Waiter | undefined {
    const waiter = this.#waiting.get(id);
    this.#waiting.delete(id);
    waiter?.cancelRetry();
    waiter?.cancelDeadline();
    return waiter;
  }

  /**
   * A snapshot has replaced the state. Whether it contains the changes is unknown, but if it does,
   * their repetition would be refused, and their clients would conclude that they had failed.
   */
  installed(): void {
    this.#endAll('Timeout');
  }

  #endAll(error: 'Timeout' | 'Stopped'): void {
    for (const id of [...this.#waiting.keys()]) this.#take(id)?.reject(new EtcdError(error));
  }
}
