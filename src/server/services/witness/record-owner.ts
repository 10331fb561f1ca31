import type { ConditionalRecords } from '../../../backup/index.js';
import type { Clock } from '../../../base/clock.js';
import { descendsFrom, tokenDigest } from '../../../base/timeline.js';
import type { Cluster } from '../../../membership/index.js';
import type { NodeId } from '../../../raft/index.js';
import type { PeerLink } from '../../peer-link.js';

/** The witness's record has a fixed set of fields, so this is a second one beside it. */
const OWNER_NAME = 'timeline';
/**
 * A restore takes the witness from its parent only at first, and in the process that began it. Later, the parent may have gone on
 * alone and taken writes, and be down just now.
 */
const SUCCESSION_MS = 60_000;

export interface RecordOwnerDependencies {
  readonly scope: Clock;
  readonly peers: Pick<PeerLink, 'meetsOtherTimeline'>;
  readonly cluster: Pick<Cluster, 'timeline' | 'votingMembers' | 'member'>;
}

/** Tells whose the witness's record is: its timeline, the hash of its token, and where its voters are. */
export class RecordOwner {
  readonly #localId: NodeId;
  readonly #dependencies: RecordOwnerDependencies;
  readonly #startedUnixMs: number;
  #stored = '';
  /** The parent runs and can be reached, so it keeps its witness. */
  #hasMetParent = false;

  constructor(localId: NodeId, dependencies: RecordOwnerDependencies) {
    this.#localId = localId;
    this.#dependencies = dependencies;
    this.#startedUnixMs = Math.floor(dependencies.scope.unixMs());
  }

  /** Notes that the records of `lineage` are this cluster's. It never rejects, and tries again at the next call. */
  async store(records: ConditionalRecords, lineage: string): Promise<void> {
    const { cluster } = this.#dependencies;
    const { id = '', token = '' } = cluster.timeline ?? {};
    const peerUrls = cluster.votingMembers().flatMap((member) => member.peerUrls);
    const text = `${JSON.stringify({ lineage, timeline: id, token: tokenDigest(token), peerUrls })}\n`;
    if (id === '' || text === this.#stored) return;
    this.#stored = text;
    try {
      const found = await records.read(OWNER_NAME);
      if (found?.bytes.toString() === text) return;
      const { outcome } = await records.replace(OWNER_NAME, Buffer.from(text), found?.version);
      if (outcome === 'conflict') this.#stored = '';
    } catch {
      this.#stored = '';
    }
  }

  /** Whether this member was just restored from the cluster that owns `lineage`, instead of one of its voters. */
  async isSuccessor(records: ConditionalRecords, lineage: string): Promise<boolean> {
    const { cluster, scope, peers } = this.#dependencies;
    const { timeline } = cluster;
    this.#hasMetParent ||= peers.meetsOtherTimeline;
    if (this.#hasMetParent || (timeline?.unixMs ?? 0) < this.#startedUnixMs) return false;
    if (timeline?.kind !== 'restore' || scope.unixMs() - timeline.unixMs > SUCCESSION_MS)
      return false;
    const text = (await records.read(OWNER_NAME))?.bytes.toString() ?? '';
    try {
      const owner = JSON.parse(text);
      return (
        owner.lineage === lineage &&
        owner.token === tokenDigest(timeline.token) &&
        descendsFrom(timeline, owner.timeline) &&
        cluster.member(this.#localId)?.peerUrls.some((url) => owner.peerUrls.includes(url)) === true
      );
    } catch {
      return false;
    }
  }
}
