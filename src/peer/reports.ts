import type { Scope } from '../base/scope.js';
import type { NodeId } from '../raft/index.js';
import type { PeerHandlers } from './options.js';

export interface ReportsDependencies {
  readonly scope: Scope;
  readonly handlers: Pick<PeerHandlers, 'reportUnreachable' | 'reportSnapshot'>;
}

/**
 * Reports lost messages to Raft in a later turn. Losses are noticed while Raft's messages are being sent,
 * when Raft must not be called. Several losses in one turn cause one report.
 */
export class Reports {
  readonly #scope: Scope;
  readonly #handlers: ReportsDependencies['handlers'];
  readonly #unreachable = new Set<NodeId>();
  #snapshots: { readonly id: NodeId; readonly succeeded: boolean }[] = [];
  #isScheduled = false;

  constructor(dependencies: ReportsDependencies) {
    this.#scope = dependencies.scope;
    this.#handlers = dependencies.handlers;
  }

  unreachable(id: NodeId): void {
    this.#unreachable.add(id);
    this.#schedule();
  }

  snapshot(id: NodeId, succeeded: boolean): void {
    this.#snapshots.push({ id, succeeded });
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#scope.setImmediate(() => this.#deliver());
  }

  #deliver(): void {
    this.#isScheduled = false;
    if (this.#scope.isClosed) return;
    const unreachable = [...this.#unreachable];
    const snapshots = this.#snapshots;
    this.#unreachable.clear();
    this.#snapshots = [];
    for (const id of unreachable) this.#handlers.reportUnreachable(id);
    for (const { id, succeeded } of snapshots) this.#handlers.reportSnapshot(id, succeeded);
  }
}
