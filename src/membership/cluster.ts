import { EtcdError } from '../base/errors.js';
import { type LogFields, type Logger, silentLogger } from '../base/logger.js';
import { areSameUrls, nowhere } from '../base/new-addresses.js';
import { descendsFrom, forkOf, parseTimeline, type Timeline } from '../base/timeline.js';
import { withoutPatch } from '../base/version.js';
import { changedId, type MembershipChange } from './change.js';
import { formatId } from './ids.js';
import { decodeMember, encodeMember } from './json.js';
import type { Addresses, Destination, Landmark, Member, WitnessUse } from './member.js';

/** Where the membership is persisted: the backend's buckets. */
export interface MembershipRecords {
  putMember(key: Buffer, value: Buffer): void;
  deleteMember(key: Buffer): void;
  putRemovedMember(key: Buffer, value: Buffer): void;
  putSize(value: Buffer): void;
  putTimeline(value: Buffer): void;
  putVersion(version: Buffer): void;
  putStorageVersion(version: Buffer): void;
  deleteStorageVersion(): void;
}

export interface ClusterSettings {
  /** Maximum number of learners; must be the same on all members. */
  readonly maxLearners?: number;
  readonly logger?: Logger;
}

/** The size of a numbered cluster, and the entry that has set it. */
export interface LoggedSize extends Landmark {
  readonly size: number;
}

/** In the bucket `cluster`: a {@link LoggedSize} as JSON. */
export const SIZE_KEY = Buffer.from('kvorumSize');
/** In the bucket `cluster`: a `Timeline` as JSON, with the `restoredRevision` at that time. */
export const TIMELINE_KEY = Buffer.from('kvorumTimeline');
/** The default of --max-learners. */
const DEFAULT_MAX_LEARNERS = 1;
/** The stored value for the id of a removed member, which can never be used again. */
const REMOVED_MARK = Buffer.from('removed');
/** etcd names a member's fields differently in each line. */
const FIELD_PREFIXES = {
  'added member': 'added-peer',
  'promote member': 'promoted-member',
  'updated member': 'updated-remote-peer',
  'removed member': 'removed-remote-peer',
  'recovered/added member from store': 'recovered-remote-peer',
};

/**
 * The members of the cluster and its version. This is replicated state: it changes only when log entries are
 * applied. Every change is persisted in the same backend batch as the index of its entry.
 */
export class Cluster {
  readonly clusterId: bigint;
  readonly #records: MembershipRecords;
  /** The limit for changes that this member proposes. */
  readonly maxLearners: number;
  /** Set during a move. Members are shown at these addresses, but the stored state and all decisions ignore it. */
  destination: Destination | undefined;
  /** A move was applied. It may have cleared this member's client URLs. */
  onMoved?: () => void;
  /** The revision at which a restore began this timeline; 0 if there was none. Entries never change it. */
  restoredRevision = 0;
  readonly #logger: Logger;
  #loggedIds: LogFields;
  readonly #members = new Map<bigint, Member>();
  readonly #removed = new Set<bigint>();
  #size: LoggedSize | undefined;
  #timeline: Timeline | undefined;
  #timelineRestoredRevision = 0;
  #version: string | undefined;
  #storageVersion: string | undefined;

  constructor(clusterId: bigint, records: MembershipRecords, settings: ClusterSettings = {}) {
    this.clusterId = clusterId;
    this.#records = records;
    this.#loggedIds = { 'cluster-id': formatId(clusterId) };
    this.maxLearners = settings.maxLearners ?? DEFAULT_MAX_LEARNERS;
    this.#logger = (settings.logger ?? silentLogger).child('membership/cluster');
  }

  /** Restores a persisted member. */
  restoreMember(value: Buffer): void {
    const { isPromote: _, maxLearners: __, ...member } = decodeMember(value.toString('utf8'));
    this.#members.set(member.id, member);
  }

  /** Restores the id of a removed member. */
  restoreRemoved(key: Buffer): void {
    this.#removed.add(BigInt(`0x${key.toString('latin1')}`));
  }

  restoreSize(value: Buffer | undefined): void {
    this.#size = value && JSON.parse(value.toString());
  }

  restoreTimeline(value: Buffer | undefined): void {
    const json = value && JSON.parse(value.toString());
    this.#timeline = parseTimeline(json);
    this.#timelineRestoredRevision = json?.restoredRevision ?? 0;
  }

  restoreVersions(version: string | undefined, storageVersion: string | undefined): void {
    this.#version = version;
    this.#storageVersion = storageVersion;
  }

  /** Clears all data in memory before a snapshot is restored; persists nothing. */
  reset(): void {
    this.#members.clear();
    this.#removed.clear();
    this.#size = undefined;
    this.#timeline = undefined;
    this.#version = undefined;
    this.#storageVersion = undefined;
  }

  /** All members, ordered by id like in etcd. */
  members(): Member[] {
    return this.storedMembers().map((member) => this.#located(member));
  }

  #located(member: Member): Member {
    return this.destination ? { ...member, peerUrls: this.destination.urlsOf(member) } : member;
  }

  /** Like {@link members}, whatever the {@link destination}. */
  storedMembers(): Member[] {
    return [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : a.id > b.id ? 1 : 0));
  }

  get memberCount(): number {
    return this.#members.size;
  }

  member(id: bigint): Member | undefined {
    const member = this.#members.get(id);
    return member && this.#located(member);
  }

  /** All members except this one, ordered by id. */
  membersExcept(id: bigint): Member[] {
    return this.members().filter((member) => member.id !== id);
  }

  /** The voting members, ordered by id. */
  votingMembers(): Member[] {
    return this.members().filter((member) => !member.isLearner);
  }

  /** Whether the member is a learner, that is, has no vote. */
  isLearner(id: bigint): boolean {
    return this.#members.get(id)?.isLearner === true;
  }

  /** The number of votes needed for a majority. */
  quorumSize(): number {
    return quorumOf(this.votingMembers().length);
  }

  /** How the cluster uses a witness; undefined if it never has. */
  get witness(): WitnessUse | undefined {
    const lineage = this.members().find(({ witness }) => witness)?.witness?.lineage;
    if (lineage === undefined) return undefined;
    const [epoch = 0, ...others] = this.votingMembers().map(({ witness }) => witness?.epoch);
    return { lineage, epoch: others.length === 1 && others[0] === epoch ? epoch : 0 };
  }

  /** Undefined until `kvorum resize` has set one. */
  get loggedSize(): LoggedSize | undefined {
    return this.#size;
  }

  /** Undefined until a leader with timeline ids has committed a record, or the log has forked. */
  get timeline(): Timeline | undefined {
    return this.#timeline;
  }

  /** Whether this data was restored since the record was stored, by a program that left the record as it was. */
  get isTimelineOutdated(): boolean {
    return this.#timelineRestoredRevision !== this.restoredRevision;
  }

  /** The client URLs of all members, sorted. */
  clientUrls(): string[] {
    return this.members()
      .flatMap((member) => member.clientUrls)
      .sort();
  }

  removedIds(): bigint[] {
    return [...this.#removed];
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  /**
   * The cluster version, for example `3.7.0`: the highest version that all members support. Undefined until
   * it is decided.
   */
  get version(): string | undefined {
    return this.#version;
  }

  /** The version of the storage format; it follows the cluster version. */
  get storageVersion(): string | undefined {
    return this.#storageVersion;
  }

  /**
   * Checks whether a change is still valid, because other changes may have been applied since it was
   * proposed. All members get the same result.
   * @throws EtcdError MemberNotFound, MemberExist, PeerURLExist, TooManyLearners, MemberNotLearner
   */
  validate(change: MembershipChange): void {
    const id = changedId(change);
    // The id of a removed member can never be used again, for any change.
    if (this.#removed.has(id)) throw new EtcdError('MemberNotFound');
    const known = this.#members.get(id);
    if (change.kind === 'add') {
      if (known !== undefined) throw new EtcdError('MemberExist');
      this.#validateUrls(id, change.member.peerUrls);
      const maxLearners = change.maxLearners ?? this.maxLearners;
      if (change.member.isLearner && this.#learnerCount() >= maxLearners) {
        throw new EtcdError('TooManyLearners');
      }
      return;
    }
    if (known === undefined) throw new EtcdError('MemberNotFound');
    if (change.kind === 'promote' && !known.isLearner) throw new EtcdError('MemberNotLearner');
    if (change.kind === 'update') this.#validateUrls(id, change.peerUrls);
    if (change.kind === 'move') this.#validateMove(known, change.addresses);
  }

  #validateMove(proposer: Member, addresses: Addresses): void {
    const after = ({ id, peerUrls }: Member): readonly string[] =>
      addresses[formatId(id)] ?? peerUrls;
    const urls = this.storedMembers().flatMap(after);
    // Several members may propose the same move. A late proposal must not undo later changes.
    const isRepeated = areSameUrls(proposer.peerUrls, after(proposer));
    if (isRepeated || new Set(urls).size < urls.length) throw new EtcdError('PeerURLExist');
  }

  #validateUrls(id: bigint, urls: readonly string[]): void {
    const taken = new Set<string>();
    for (const member of this.#members.values()) {
      if (member.id !== id) for (const url of member.peerUrls) taken.add(url);
    }
    if (urls.some((url) => taken.has(url))) throw new EtcdError('PeerURLExist');
  }

  #learnerCount(): number {
    let count = 0;
    for (const member of this.#members.values()) if (member.isLearner) count++;
    return count;
  }

  /** Applies a change that {@link validate} has accepted. */
  apply(change: MembershipChange): void {
    const voterCount = this.votingMembers().length;
    switch (change.kind) {
      case 'add':
        this.addMember(change.member);
        break;
      case 'promote':
        this.promoteMember(change.id);
        break;
      case 'update':
        this.updateMember(change.id, change.peerUrls);
        if (change.clusterSize !== undefined && change.entry !== undefined)
          this.#setSize({ size: change.clusterSize, ...change.entry });
        break;
      case 'move':
        this.#move(change);
        break;
      case 'remove':
        this.removeMember(change.id);
        if (change.forcedIndex !== undefined) this.#fork('force', change.forcedIndex);
        break;
      case 'witness':
        this.#setWitness(voterCount === 2 ? change.witness : { ...change.witness, epoch: 0 });
        break;
    }
    // A change of the voters ends the epoch: the record would be outdated if the same pair returned.
    const { witness } = this;
    if (witness !== undefined && this.votingMembers().length !== voterCount) {
      this.#setWitness({ ...witness, epoch: 0 });
    }
  }

  #setSize(size: LoggedSize): void {
    this.#size = size;
    this.#records.putSize(Buffer.from(JSON.stringify(size)));
    this.#logger.info('set the size of the cluster', { size: size.size });
  }

  /** Applies a leader's record. One that was proposed before a fork does not undo that. */
  applyTimeline(timeline: Timeline): void {
    if (timeline.id === this.#timeline?.id || descendsFrom(this.#timeline, timeline.id)) return;
    this.setTimeline(timeline);
    const { id, kind, ancestors, revision } = timeline;
    this.#logger.info('set the timeline', { timeline: id, kind, parent: ancestors[0], revision });
  }

  setTimeline(timeline: Timeline | undefined): void {
    const { restoredRevision } = this;
    this.#timeline = timeline;
    this.#timelineRestoredRevision = restoredRevision;
    this.#records.putTimeline(Buffer.from(JSON.stringify({ ...timeline, restoredRevision })));
  }

  /** `index` is the first entry that the parent lacks. A forced start has one for each removed member. */
  #fork(kind: 'force' | 'move', index: number): void {
    if (this.#timeline?.id === '' && this.#timeline.kind === kind) return;
    this.setTimeline(forkOf(this.#timeline, kind, index - 1));
  }

  #setWitness(witness: WitnessUse): void {
    for (const member of this.storedMembers()) {
      if (!member.isLearner) this.#save({ ...member, witness });
    }
  }

  #move({ addresses, lineage, entry }: MembershipChange & { kind: 'move' }): void {
    for (const before of this.storedMembers()) {
      const peerUrls = addresses[formatId(before.id)] ?? before.peerUrls;
      const keeps = before.clientUrls.length === 0 || areSameUrls(before.peerUrls, peerUrls);
      // Not an empty list: to etcd and kvorum, that means that the id was never used.
      const clientUrls = keeps ? before.clientUrls : nowhere(formatId(before.id), 2379);
      const member = {
        ...before,
        peerUrls,
        clientUrls,
        ...(entry && { moved: { ...entry, peerUrls } }),
      };
      this.#save(member);
      this.#log('updated member', member);
    }
    if (lineage !== undefined) this.#setWitness({ lineage, epoch: 0 });
    if (entry !== undefined) this.#fork('move', entry.index);
    this.onMoved?.();
  }

  addMember(member: Member): void {
    this.#save(member);
    this.#log('added member', member);
  }

  /** Makes a learner a voting member. Unknown ids are ignored. */
  promoteMember(id: bigint): void {
    const member = this.#members.get(id);
    if (member === undefined) return;
    this.#save({ ...member, isLearner: false });
    this.#log('promote member', member);
  }

  /** Sets a member's peer URLs. Unknown ids are ignored. */
  updateMember(id: bigint, peerUrls: readonly string[]): void {
    const member = this.#members.get(id);
    if (member === undefined) return;
    this.#save({ ...member, peerUrls });
    this.#log('updated member', { ...member, peerUrls });
  }

  /** Removes a member. Its id stays reserved and can never be used again. */
  removeMember(id: bigint): void {
    const member = this.#members.get(id);
    this.#members.delete(id);
    this.#removed.add(id);
    const key = recordKey(id);
    this.#records.deleteMember(key);
    this.#records.putRemovedMember(key, REMOVED_MARK);
    if (member !== undefined) this.#log('removed member', member);
  }

  /**
   * Sets the name and client URLs that a member has published. Unknown ids are ignored with a warning; etcd
   * crashes on them.
   */
  setAttributes(id: bigint, name: string, clientUrls: readonly string[]): void {
    const member = this.#members.get(id);
    if (member !== undefined) {
      this.#save({ ...member, name, clientUrls });
      return;
    }
    const kind = this.#removed.has(id) ? 'removed' : 'unknown';
    this.#logger.warn(`skipped attributes update of ${kind} member`, {
      'cluster-id': formatId(this.clusterId),
      'updated-peer-id': formatId(id),
    });
  }

  setVersion(version: string): void {
    if (this.#version === undefined) this.#logVersion('set initial cluster version', version);
    this.#logVersion('enabled capabilities for version', version);
    this.#version = version;
    this.#records.putVersion(Buffer.from(version));
  }

  /** Undefined: the storage format has no version, as before 3.6. */
  setStorageVersion(version: string | undefined): void {
    this.#storageVersion = version;
    if (version === undefined) {
      this.#records.deleteStorageVersion();
      return;
    }
    this.#records.putStorageVersion(Buffer.from(version));
  }

  #save(member: Member): void {
    this.#members.set(member.id, member);
    this.#records.putMember(recordKey(member.id), Buffer.from(encodeMember(member), 'utf8'));
  }

  /** Logs what the store has. From now on, lines name the local member. */
  logRecovered(localId: bigint): void {
    this.#loggedIds = { ...this.#loggedIds, 'local-member-id': formatId(localId) };
    for (const member of this.members()) this.#log('recovered/added member from store', member);
    if (this.#version !== undefined)
      this.#logVersion('set cluster version from store', this.#version);
  }

  #logVersion(message: string, version: string): void {
    this.#logger.info(message, { ...this.#loggedIds, 'cluster-version': withoutPatch(version) });
  }

  #log(message: keyof typeof FIELD_PREFIXES, member: Member): void {
    const prefix = FIELD_PREFIXES[message];
    this.#logger.info(message, {
      ...this.#loggedIds,
      [`${prefix}-id`]: formatId(member.id),
      [prefix === 'added-peer' ? 'added-peer-peer-urls' : `${prefix}-urls`]: member.peerUrls,
      [`${prefix}-is-learner`]: member.isLearner,
      'member-id': formatId(member.id),
      'peer-urls': member.peerUrls,
      'is-learner': member.isLearner,
    });
  }
}

const recordKey = (id: bigint): Buffer => Buffer.from(formatId(id), 'latin1');

/** The number of votes needed for a majority. */
export function quorumOf(votes: number): number {
  return Math.floor(votes / 2) + 1;
}
