import type { KvorumServer } from '../server/index.js';
import { findUnusedRestores } from '../start/index.js';
import type { Found } from './catalog.js';

/** Looks for a restore that has missed this member's data directory. */
export class UnusedRestores {
  readonly #server: KvorumServer;
  #found: Found = {};

  constructor(server: KvorumServer) {
    this.#server = server;
  }

  get found(): Found {
    return this.#found;
  }

  async sample(): Promise<void> {
    const { options, cluster, memberId, disk } = this.#server;
    const { dataDir, name, advertisePeerUrls } = options;
    const others = cluster.members().filter(({ id }) => id !== memberId);
    const paths = await findUnusedRestores(
      {
        dataDir,
        name,
        isRestored: cluster.restoredRevision > 0,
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
