import { dirname } from 'node:path';
import type { BackupSource, Position, Provenance, StoreHash, StoreImage } from '../backup/index.js';
import type { Clock } from '../base/clock.js';
import { type MemberLayout, memberLayoutOf } from '../base/layout.js';
import { formatId } from '../membership/index.js';
import { type Entry, entriesSizeBytes } from '../raft/index.js';
import { readWholeFile } from '../storage/disk.js';
import { readEntries } from '../storage/wal/index.js';
import { writeSmallFile } from '../storage/write-blocks.js';
import type { MemberData } from './member-data.js';
import type { DiskLog } from './replication/disk-log.js';
import type { LinearizableReads } from './replication/linearizable-reads.js';
import type { RaftDriver } from './replication/raft-driver.js';
import { DatabaseSnapshot } from './snapshots/database-snapshot.js';
import type { LogRetention } from './snapshots/index.js';
import { isForcedRemoval } from './state/log-membership.js';

/** The content of `lineageFile` until the member has a timeline in a backup. */
export const RESTORED = 'restored';

/** The lineage file has twenty bytes, so this is ample. */
const MAX_LINEAGE_BYTES = 1024;
/** The backup must be able to stop while the disk hangs. */
const WAL_WAIT_MS = 5000;

export interface MemberBackupSourceDependencies {
  readonly retention: LogRetention;
  readonly diskLog: Pick<DiskLog, 'read'>;
  readonly driver: Pick<RaftDriver, 'leader' | 'durable'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  readonly revisionTimes: { timeOfEntry(index: number): number | undefined };
  readonly clock: Clock;
}

/** A member as backups see it. */
export class MemberBackupSource implements BackupSource {
  readonly cluster: string;
  readonly earlier: BackupSource['earlier'];
  /** The store has the record of a forced start only when the entries are applied. */
  readonly #loggedForcedIndex: number;
  readonly #data: MemberData;
  readonly #dependencies: MemberBackupSourceDependencies;
  #position: Omit<Position, 'unixMs'> = { index: 0, revision: 0 };

  constructor(data: MemberData, dependencies: MemberBackupSourceDependencies) {
    this.#data = data;
    this.#dependencies = dependencies;
    this.cluster = formatId(data.log.clusterId);
    this.earlier = data.log.earlier;
    const { storage } = data.log;
    const entries = storage.entries(
      storage.firstIndex(),
      storage.lastIndex() + 1,
      Number.MAX_SAFE_INTEGER,
    );
    this.#loggedForcedIndex = entries?.findLast(isForcedRemoval)?.index ?? 0;
  }

  get timeline(): BackupSource['timeline'] {
    return this.#data.state.cluster.timeline;
  }

  get forcedIndex(): number {
    const { timeline } = this.#data.state.cluster;
    return Math.max(
      this.#loggedForcedIndex,
      timeline?.kind === 'force' ? timeline.forkIndex + 1 : 0,
    );
  }

  get isAlone(): boolean {
    return this.#data.state.cluster.members().length === 1;
  }

  /**
   * Followers come first, ordered by id. Then comes the leader, which is busy, and then learners,
   * which have to catch up.
   */
  get rank(): number {
    const { state, log } = this.#data;
    const { driver } = this.#dependencies;
    const groupOf = (id: bigint, isLearner: boolean): number =>
      isLearner ? 2 : Number(id === driver.leader);
    const members = state.cluster.members();
    const own = groupOf(log.memberId, state.cluster.isLearner(log.memberId));
    return members.filter(({ id, isLearner }) => {
      const group = groupOf(id, isLearner);
      return group < own || (group === own && id < log.memberId);
    }).length;
  }

  get position(): Omit<Position, 'unixMs'> {
    const { backend, store } = this.#data.state;
    // The store cannot be read while a leader's snapshot is being installed.
    if (store.isReadable) {
      this.#position = { index: backend.consistentIndex, revision: store.revision };
    }
    return this.#position;
  }

  get appliedUnixMs(): number | undefined {
    return this.#dependencies.revisionTimes.timeOfEntry(this.position.index);
  }

  async entries(
    first: number,
    last: number,
    limitBytes: number,
  ): Promise<readonly Entry[] | undefined> {
    const { log, disk, walDirectory } = this.#data;
    // Entries that are not applied yet may still be replaced.
    if (last > this.position.index || last > log.storage.lastIndex()) return undefined;
    await this.#untilDurable(last);
    const inMemory = log.storage.entries(first, last + 1, limitBytes);
    if (inMemory !== undefined) return inMemory;
    const evicted = await this.#evicted(first, last, limitBytes);
    if (evicted.length > 0) return evicted;
    // Read from the WAL after a start, or after the backup storage was unreachable for a long time.
    return await readEntries(disk, walDirectory, { first, last, limitBytes });
  }

  /** A forced start on this member would continue a backup that has more than its WAL. */
  async #untilDurable(index: number): Promise<void> {
    const { driver, clock } = this.#dependencies;
    if (index <= driver.durable.index) return;
    const { promise: late, reject } = Promise.withResolvers<never>();
    const cancel = clock.setTimeout(
      () => reject(new Error("this member's disk hangs")),
      WAL_WAIT_MS,
    );
    await Promise.race([driver.durable.reaches(index), late]).finally(cancel);
  }

  /** Entries that have left the memory in this run, and those that follow them. */
  async #evicted(first: number, last: number, limitBytes: number): Promise<Entry[]> {
    const { storage } = this.#data.log;
    let found: Entry[] = [];
    for (let leftBytes = limitBytes; first + found.length <= last && leftBytes > 0;) {
      const next = first + found.length;
      const more =
        (await this.#dependencies.diskLog.read(next, leftBytes)) ??
        storage.entries(next, last + 1, leftBytes);
      if (more === undefined) break;
      leftBytes -= entriesSizeBytes(more);
      if (leftBytes >= 0 || found.length === 0) found = found.concat(more);
    }
    return found.slice(0, last - first + 1);
  }

  async readProvenance(): Promise<Provenance> {
    const { disk, log } = this.#data;
    const { lineageFile, originFile, promotedMark } = this.#layout;
    if (log.bootstrapPeers.length > 0) return 'bootstrapped';
    const bytes = await readWholeFile(disk, lineageFile, MAX_LINEAGE_BYTES).catch(() => []);
    const text = Buffer.from(bytes).toString();
    if (text !== RESTORED) return /^[0-9TZ.]+$/.test(text) ? { root: text } : 'unknown';
    if (await disk.exists(originFile)) return 'unattended';
    return (await disk.exists(promotedMark)) ? 'promoted' : 'restored';
  }

  rememberRoot(root: string): Promise<void> {
    return writeSmallFile(this.#data.disk, this.#layout.lineageFile, root);
  }

  get #layout(): MemberLayout {
    return memberLayoutOf(dirname(this.#data.snapDirectory));
  }

  retain(index: number): () => void {
    const release = this.#dependencies.retention.retain(index);
    return () => release(false);
  }

  isCurrent(): Promise<boolean> {
    return this.#dependencies.reads.ready().then(
      () => true,
      () => false,
    );
  }

  hash(): Promise<StoreHash> {
    return this.#data.state.store.hashByRevision(0);
  }

  async openImage(): Promise<StoreImage> {
    const { clock } = this.#dependencies;
    const frozen = await this.#data.state.backend.freeze();
    // Writes went on until then: the position is that of the state, or one soon after.
    const { revision } = this.position;
    const unixMs = clock.unixMs();
    const database = await DatabaseSnapshot.of(frozen);
    return {
      index: database.consistentIndex,
      revision,
      unixMs,
      sizeBytes: database.sizeBytes,
      blocks: () => database.blocks(),
      close: () => database.close(),
    };
  }
}
