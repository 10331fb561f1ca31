import type { GuardedServer } from '../start/index.js';
import { anyOf, type Found } from './catalog.js';
import { nameOf, reachedBy } from './quorum.js';

/**
 * Finds links that are broken although both of their members run. The link to a stopping member also looks broken for a
 * moment, so a link is reported only after two samples in a row.
 */
export class Links {
  found: Found = {};
  readonly #server: GuardedServer;
  #suspected: readonly string[] = [];

  constructor(server: GuardedServer) {
    this.#server = server;
  }

  sample(): void {
    const { cluster, memberId, leaderId, raft } = this.#server;
    const reached = reachedBy(this.#server);
    const nameAt = (id: bigint): string => {
      const member = cluster.member(id);
      return member === undefined ? 'the leader' : nameOf(member);
    };
    const broken = cluster.members().flatMap(({ id }) => {
      const { isLinkBroken = false, isHeard = false } = raft.health.of(id) ?? {};
      const between = `between ${nameAt(leaderId)} and ${nameAt(id)}`;
      if (isLinkBroken)
        return `${between}, ${isHeard ? 'only small messages pass' : 'nothing passes'}`;
      return isHeard && !reached.has(id)
        ? `${nameAt(memberId)} cannot connect to ${nameAt(id)}`
        : [];
    });
    this.found = { link_broken: anyOf(broken.filter((text) => this.#suspected.includes(text))) };
    this.#suspected = broken;
  }
}
