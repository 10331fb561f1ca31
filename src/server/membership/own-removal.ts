import { isEtcdError } from '../../base/errors.js';
import type { Cluster, Member } from '../../membership/index.js';
import type { ClusterQueries } from '../../peer/index.js';

/**
 * Answers the clients that have asked this member to remove itself.
 *
 * The others close their connections as soon as they apply the removal, so this member may never
 * learn from Raft that it is committed. It hears it from a peer, and stops at once. That report
 * does not prove the call's success, because a forced member sends it too. A peer that lists exactly
 * the remaining members does.
 */
export class OwnRemoval {
  readonly #localId: bigint;
  readonly #cluster: Cluster;
  #waitingCount = 0;
  #remaining: Promise<readonly Member[] | undefined> | undefined;

  constructor(localId: bigint, cluster: Cluster) {
    this.#localId = localId;
    this.#cluster = cluster;
  }

  /** The result of `removal`; if the member stops first, the members that a peer confirms. */
  async resultOf(removal: Promise<readonly Member[]>): Promise<readonly Member[]> {
    this.#waitingCount++;
    try {
      return await removal;
    } catch (error) {
      const remaining = isEtcdError(error, 'Stopped') ? await this.#remaining : undefined;
      if (remaining === undefined) throw error;
      return remaining;
    } finally {
      this.#waitingCount--;
    }
  }

  get isAwaited(): boolean {
    return this.#waitingCount > 0;
  }

  /** Call it when the removed member begins to stop. Closes `queries`, and never fails. */
  async confirm(queries: Pick<ClusterQueries, 'members' | 'close'>): Promise<void> {
    const others = this.#cluster.membersExcept(this.#localId);
    const ask = async (url: string): Promise<readonly Member[]> => {
      const { clusterId, members } = await queries.members(url);
      if (clusterId === this.#cluster.clusterId && idsOf(members) === idsOf(others)) return others;
      throw new Error('it lists other members');
    };
    const answers = others.flatMap(({ peerUrls }) => peerUrls.map(ask));
    this.#remaining = Promise.any(answers).catch(() => undefined);
    await this.#remaining;
    queries.close();
  }
}

const idsOf = (members: readonly Pick<Member, 'id'>[]): string =>
  members
    .map(({ id }) => id)
    .sort()
    .join();
