import type { KvorumServer } from '../server/index.js';
import { findUnusedRestores } from '../start/index.js';
import type { Found } from './catalog.js';

/** The search touches other programs' directories, so it is rare. One at the start finds a restore that came during a stop. */
const SEARCH_INTERVAL_MS = 60_000;

/** Looks for a restore that has missed this member's data directory. */
export class UnusedRestores {
  readonly #server: KvorumServer;
  #found: Found = {};
  #nextSearchMs = Number.NEGATIVE_INFINITY;

  constructor(server: KvorumServer) {
    this.#server = server;
  }

  get found(): Found {
    return this.#found;
  }

  async sample(): Promise<void> {
    const { options, cluster, memberId, disk, scope } = this.#server;
    if (!this.#found.restore_unused && scope.nowMs() < this.#nextSearchMs) return;
    this.#nextSearchMs = scope.nowMs() + SEARCH_INTERVAL_MS;
    const { dataDir, name, advertisePeerUrls } = options;
    const others = cluster.members().filter(({ id }) => id !== memberId);
    const paths = await findUnusedRestores(
      {
        dataDir,
        name,
        isRestored: cluster.restoredRevision > 0,
        timelineUnixMs: cluster.timeline?.unixMs,
        peerUrls: [...advertisePeerUrls, ...(cluster.member(memberId)?.peerUrls ?? [])],
        otherPeerUrls: others.flatMap(({ peerUrls }) => peerUrls),
      },
      disk,
    );
    this.#found = {
      restore_unused:
        paths.length > 0 &&
        `it is in ${paths.join(' and ')}, but this member has --data-dir=${dataDir}`,
    };
  }
}
