import type { KvorumServer } from '../server/index.js';

/** Twice the usual time of a DNS cache in Kubernetes. A member that stays hidden still works. */
const LONGEST_WAIT_MS = 60_000;

export type ReachedSource = Pick<KvorumServer, 'cluster' | 'peerStatistics' | 'leaderId' | 'scope'>;

/** Whether the address behind a URL can change. */
export const hasHostName = (url: string): boolean =>
  /^https?:\/\/(?!\[|[\d.]+:|localhost:)/i.test(url);

/**
 * A readiness check. After a start, it fails until the voters that this member reaches can also
 * reach it.
 *
 * A member with a new address works at once, over the connections that it opens. But if the next
 * member restarts while DNS still has the old address, neither finds the other, and the quorum is
 * lost. Updates and evictions both wait for readiness.
 */
export function reachedCheck(server: ReachedSource): () => Promise<void> {
  const endMs = server.scope.nowMs() + LONGEST_WAIT_MS;
  let isReached = false;
  return async () => {
    if (isReached || server.scope.nowMs() >= endMs) return;
    if (server.leaderId === 0n) throw new Error('no leader has reached this member yet');
    const { peerStatistics } = server;
    const missing = server.cluster.votingMembers().filter(({ id }) => {
      const peer = peerStatistics.get(id);
      return peer?.activeSinceMs !== undefined && !peer.isAttached;
    });
    isReached = missing.length === 0;
    const names = missing.map(({ name }) => name).join(', ');
    if (!isReached) throw new Error(`${names} cannot reach this member yet`);
  };
}
