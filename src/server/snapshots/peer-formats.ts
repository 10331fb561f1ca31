import type { Clock } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import { Scope } from '../../base/scope.js';
import type { Cluster } from '../../membership/index.js';
import type { ClusterQueries, MemberFacts } from '../../peer/index.js';
import { DATA_FORMAT } from '../../storage/backend/index.js';

/** A store this small is read in a moment, so its compactions keep their hashes as etcd's do. */
const SMALL_STORE_BYTES = knob('peer-formats.SMALL_STORE_BYTES', 4 << 20, [0]);
/** A compaction does not wait longer for a member that hangs. */
const ANSWER_WITHIN_MS = 500;

export interface PeerFormatsOptions {
  readonly memberId: bigint;
  /** This member compares the hashes of compactions (`CompactHashCheck`). */
  readonly comparesHashes: boolean;
}

export interface PeerFormatsDependencies {
  readonly cluster: Pick<Cluster, 'member' | 'membersExcept'>;
  readonly backend: { readonly liveBytes: number };
  readonly clock: Clock;
  readonly queries: Pick<ClusterQueries, 'fact'>;
}

/**
 * Asks other members what they need beyond etcd's protocol. They are asked each time, since a member
 * may come back as an etcd or as another version.
 */
export class PeerFormats {
  readonly #options: PeerFormatsOptions;
  readonly #dependencies: PeerFormatsDependencies;
  /** Whether each member needed hashes when it last answered. Used while it is down. */
  #neededHashes = new Map<bigint, boolean>();

  constructor(options: PeerFormatsOptions, dependencies: PeerFormatsDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /**
   * Whether a member can open this one's files as they are.
   * @throws if it does not answer
   */
  async takesFiles(id: bigint): Promise<boolean> {
    return (await this.#ask(id))?.dataFormat === DATA_FORMAT;
  }

  /**
   * Whether anybody may ask for the hash of the next compaction. An etcd does not report whether it
   * would.
   */
  async areHashesWanted(): Promise<boolean> {
    const { memberId, comparesHashes } = this.#options;
    const { cluster, backend } = this.#dependencies;
    if (comparesHashes || backend.liveBytes <= SMALL_STORE_BYTES.value) return true;
    const answers = cluster
      .membersExcept(memberId)
      .map(async ({ id }) => [id, await this.#needsHashes(id)] as const);
    this.#neededHashes = new Map(await Promise.all(answers));
    return [...this.#neededHashes.values()].includes(true);
  }

  #needsHashes(id: bigint): Promise<boolean> {
    const asBefore = (): boolean => this.#neededHashes.get(id) ?? false;
    const waiting = new Scope(this.#dependencies.clock);
    const answer = this.#ask(id).then((traits) => traits?.comparesHashes ?? true);
    return Promise.race([answer, waiting.sleep(ANSWER_WITHIN_MS).then(asBefore)])
      .catch(asBefore)
      .finally(() => waiting.close());
  }

  #ask(id: bigint): Promise<MemberFacts['store'] | undefined> {
    const { cluster, queries } = this.#dependencies;
    return queries.fact(cluster.member(id)?.peerUrls ?? [], 'store', { reuseConnection: true });
  }
}
