import type { Scope } from '../../base/scope.js';
import type { Backend } from '../../storage/backend/index.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { RaftDriver } from '../replication/raft-driver.js';

/** Limit of waiting calls; further ones fail with a timeout at once. */
const MAX_WAITING = 100_000;

export interface AppliedWaitDependencies {
  readonly scope: Scope;
  readonly driver: Pick<RaftDriver, 'visibleIndex' | 'committedIndex'>;
  readonly reads: Pick<LinearizableReads, 'wait'>;
  /** Provides the index of the last applied entry. */
  readonly backend: Pick<Backend, 'consistentIndex'>;
}

interface Waiter {
  readonly index: number;
  readonly finish: (isApplied: boolean) => void;
}

/** Waits until the leader has applied all that any member had committed at the time of the call. */
export class AppliedWait {
  readonly #dependencies: AppliedWaitDependencies;
  /** Ordered by index within one term. */
  readonly #waiting = new Set<Waiter>();

  constructor(dependencies: AppliedWaitDependencies) {
    this.#dependencies = dependencies;
    dependencies.scope.onClose(() => {
      for (const waiter of this.#waiting) waiter.finish(false);
    });
  }

  /** Whether there is nothing to wait for. */
  get isCaughtUp(): boolean {
    const { backend, driver } = this.#dependencies;
    return backend.consistentIndex >= driver.visibleIndex;
  }

  /** Resolves to whether the entries were applied in time. */
  wait(timeoutMs: number): Promise<boolean> {
    if (this.isCaughtUp) return Promise.resolve(true);
    if (this.#waiting.size >= MAX_WAITING || this.#dependencies.scope.isClosed)
      return Promise.resolve(false);
    return new Promise((resolve) => {
      const waiter: Waiter = {
        index: this.#dependencies.driver.visibleIndex,
        finish: (isApplied) => {
          cancel();
          this.#waiting.delete(waiter);
          resolve(isApplied);
        },
      };
      const cancel = this.#dependencies.scope.setTimeout(() => waiter.finish(false), timeoutMs);
      this.#waiting.add(waiter);
      // What is only announced may never be committed. A read finds out whether a follower has it.
      const { driver, reads } = this.#dependencies;
      if (waiter.index > driver.committedIndex)
        reads.wait((error) => waiter.finish(error === null));
    });
  }

  /** Call it after an entry was applied. */
  applied(): void {
    if (this.#waiting.size === 0) return;
    const appliedIndex = this.#dependencies.backend.consistentIndex;
    for (const waiter of this.#waiting) {
      if (waiter.index > appliedIndex) break;
      waiter.finish(true);
    }
  }
}
