import type { KvorumServer } from '../server/index.js';
import type { Found } from './catalog.js';

/** Fewer old versions are not worth a notice, unless they are most of a store of LARGE_BYTES. */
const MANY_VERSIONS = 1000;
const LARGE_BYTES = 16e6;
/** How long a store may go without another compaction. A weekly job must not cause the notice. */
const GIVEN_UP_MS = 8 * 86_400_000;
/**
 * These keys show that kube-apiserver uses the store: its objects, and the key that its compactor
 * writes after five minutes. It first compacts after ten minutes.
 */
const KUBERNETES_RANGES = [
  ['/registry/', '/registry0'],
  ['compact_rev_key', 'compact_rev_key\0'],
] as const;

/** Finds a history that nobody compacts. */
export class History {
  readonly #server: KvorumServer;
  #compacted: { readonly revision: number; readonly sinceMs: number } | undefined;

  constructor(server: KvorumServer) {
    this.#server = server;
  }

  sample(): void {
    const { store, scope } = this.#server;
    if (store.compactedRevision === this.#compacted?.revision) return;
    this.#compacted = { revision: store.compactedRevision, sinceMs: scope.nowMs() };
  }

  get found(): Found {
    const { store, quota } = this.#server;
    if (!store.isReadable) return {};
    const count = store.oldVersionCount;
    const isLarge =
      count >= MANY_VERSIONS || (count > store.keyCount && quota.usedBytes >= LARGE_BYTES);
    if (!isLarge || this.#isCompacted()) return {};
    // Rounded, so that all members report the same number while clients write.
    return { no_compaction: `about ${Number(count.toPrecision(1))} old versions` };
  }

  #isCompacted(): boolean {
    const { store, scope, options } = this.#server;
    const auto = options.autoCompaction;
    if ((auto.mode === 'periodic' ? auto.retentionMs : auto.retentionRevisions) > 0) return true;
    const hasCompactor =
      store.compactedRevision > 0 ||
      KUBERNETES_RANGES.some(([start, end]) => store.countKeys(start, end) > 0);
    return (
      hasCompactor && scope.nowMs() - (this.#compacted?.sinceMs ?? scope.nowMs()) < GIVEN_UP_MS
    );
  }
}
