import type { Scope } from '../../base/scope.js';
import type { RaftView } from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';

/** Limit of waiting calls; further ones fail with a timeout at once. */
const MAX_WAITING = 100_000;

export interface AppliedWaitDependencies {
  readonly scope: Scope;
  readonly node: Pick<RaftView, 'visibleIndex' | 'committedIndex'>;
  readonly reads: Pick<LinearizableReads, 'wait'>;
  readonly backend: Pick<Backend, 'consistentIndex' | 'isEntryOpen'>;
}

interface Waiter {
  index: number;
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
    const { backend, node } = this.#dependencies;
    return backend.consistentIndex >= node.visibleIndex;
  }

  /**
   * Tells `done` whether the entries were applied in time. A large entry attaches and detaches keys over several turns,
   * so a caller that `readsKeys` is told of success only while no entry is open. It must read them within that call.
   */
  wait(timeoutMs: number, readsKeys: boolean, done: (isApplied: boolean) => void): void {
    const { scope, node, reads, backend } = this.#dependencies;
    if (this.isCaughtUp || this.#waiting.size >= MAX_WAITING || scope.isClosed) {
      done(this.isCaughtUp);
      return;
    }
    const waiter: Waiter = {
      index: node.visibleIndex,
      finish: (isApplied) => {
        if (isApplied && readsKeys && backend.isEntryOpen) {
          // Keep waiting: `applied` calls this again when the open entry has ended.
          waiter.index = backend.consistentIndex;
          return;
        }
        cancel();
        if (this.#waiting.delete(waiter)) done(isApplied);
      },
    };
    const cancel = scope.setTimeout(() => waiter.finish(false), timeoutMs);
    this.#waiting.add(waiter);
    if (waiter.index <= node.committedIndex) return;
    // An entry that is only announced may never be committed. A linearizable read finds out whether a follower has it.
    reads.wait((error) => waiter.finish(error === null));
  }

  /** Call it after entries were applied, and after each entry that took several turns. Extra calls do no harm. */
  applied(): void {
    if (this.#waiting.size === 0) return;
    const appliedIndex = this.#dependencies.backend.consistentIndex;
    for (const waiter of this.#waiting) {
      if (waiter.index > appliedIndex) break;
      waiter.finish(true);
    }
  }
}
