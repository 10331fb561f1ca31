import type { ConditionalRecords, VersionedRecord } from '../../../backup/index.js';
import { errorText } from '../../../base/errors.js';
import { invariant } from '../../../base/invariant.js';
import type { Logger } from '../../../base/logger.js';
import type { Random } from '../../../base/random.js';
import type { Scope } from '../../../base/scope.js';
import { type Cluster, formatId } from '../../../membership/index.js';
import type { WitnessReport } from '../../../peer/index.js';
import { NO_NODE, type NodeId } from '../../../raft/index.js';
import type { Backend } from '../../../storage/backend/index.js';
import { BootstrapError } from '../../errors.js';
import type { WitnessPlace } from '../../options.js';
import type { LinearizableReads } from '../../replication/linearizable-reads.js';
import type { RaftDriver } from '../../replication/raft-driver.js';
import { trustedRecords } from './conditions.js';
import { RecordOwner, type RecordOwnerDependencies } from './record-owner.js';
import {
  ALONE,
  type Finding,
  IGNORES_CONDITIONS,
  OTHER_TROUBLED,
  SETTING_UP,
  type Verdict,
  verdictOn,
  type WitnessStatus,
} from './status.js';
import {
  decodeRecord,
  encodeRecord,
  KNOCK,
  RECORD_NAME,
  type StoredRecord,
} from './stored-record.js';
import { TimedRecords } from './timed-records.js';

/** Pauses between reads: while all is well, while not, and while Raft waits for the witness. */
const CALM_MS = 5000;
const WATCHFUL_MS = 1000;
const URGENT_MS = 200;
/** The leader has this long to write the record of a new epoch before its absence is a problem. */
const SETUP_MS = 10_000;
/** A live leader reads its record twice within this time. */
const KNOCK_MS = 2 * CALM_MS + WATCHFUL_MS;

export interface WitnessOptions {
  readonly localId: NodeId;
  readonly tickMs: number;
}

export interface WitnessDependencies extends Pick<RecordOwnerDependencies, 'peers'> {
  readonly place: WitnessPlace;
  readonly scope: Scope;
  readonly random: Random;
  readonly logger: Logger;
  readonly cluster: Pick<Cluster, 'witness'> & RecordOwnerDependencies['cluster'];
  readonly backend: Pick<Backend, 'consistentIndex'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
  /** Whether the other voter's disk is full, and this member's is not. */
  readonly isPartnerFull: () => boolean;
  readonly driver: Pick<
    RaftDriver,
    'node' | 'isLeader' | 'needsWitness' | 'reportPartner' | 'witnessRead' | 'witnessWritten'
  >;
}

/**
 * Connects Raft with the witness: reads the record, makes sure that it is this cluster's, and
 * writes what Raft asks for, always on the condition that the record is still the one that was
 * read.
 *
 * The record of another cluster may be what a restore has left behind:
 *
 * 1. The leader **knocks**: it marks that record, and changes nothing that Raft reads.
 * 2. A leader of that cluster removes the mark, and so keeps its place.
 * 3. Otherwise the record is **abandoned**, and a new lineage replaces it. To the old cluster that
 *    is like a deletion, so it is safe even if one of its members is alive: none of them can go on
 *    alone any more.
 *
 * A restore on one machine needs no record. It knocks all the same if the record is its parent's,
 * and then empties the list. Otherwise the old partner could return, and go on alone with old data.
 */
export class Witness {
  /** Why the cluster does not switch the witness on, if that is known. */
  obstacle: string | undefined;
  /** The last report of the other voter, while there is no obstacle. */
  partner: WitnessReport | undefined;
  readonly #options: WitnessOptions;
  readonly #dependencies: WitnessDependencies;
  readonly #owner: RecordOwner;
  readonly #untried: TimedRecords;
  /** The records, with the form of conditions that passed the last check. */
  #records: ConditionalRecords;
  readonly #logger: Logger;
  #keepsConditions: boolean | undefined;
  #finding: Finding = { kind: 'unread' };
  /** The newest record that was read or written in the present epoch. */
  #newest: StoredRecord | undefined;
  #epoch = 0;
  #epochSinceMs = 0;
  /** The epoch whose first record this member may write. */
  #ownEpoch = 0;
  /** The last knock that was seen on another cluster's record, and since when without a break. */
  #knock: { lineage: string; version: string; sinceMs: number } | undefined;
  #writes = 0;
  #isBusy = false;
  #lookedAtMs = Number.NEGATIVE_INFINITY;
  #toldReason = SETTING_UP.reason;

  constructor(options: WitnessOptions, dependencies: WitnessDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#owner = new RecordOwner(options.localId, dependencies);
    this.#untried = new TimedRecords(dependencies.place.records, dependencies.scope);
    this.#records = this.#untried;
    this.#logger = dependencies.logger.child('server/witness');
  }

  /**
   * Throws BootstrapError if the service ignores conditions. An unreachable service is tested
   * later.
   */
  async checkAtStart(): Promise<void> {
    const isTrusted = await this.#checkConditions().catch(() => undefined);
    if (isTrusted !== false) return;
    throw new BootstrapError(
      `--witness-url ${this.#dependencies.place.url}: ${IGNORES_CONDITIONS}`,
    );
  }

  start(): void {
    this.#dependencies.scope.setInterval(() => this.#tick(), this.#options.tickMs);
  }

  get status(): WitnessStatus {
    return { ...this.#verdict(), writes: this.#writes };
  }

  get report(): WitnessReport {
    const { backend, cluster } = this.#dependencies;
    const { lineage = '', epoch = 0 } = cluster.witness ?? {};
    const isTroubled = this.#ownVerdict().state === 'unusable';
    return { appliedIndex: backend.consistentIndex, lineage, epoch, isTroubled };
  }

  /**
   * Whether a new epoch is needed: neither the present epoch nor another cluster has a record, or a
   * voter lacks the epoch.
   */
  get needsEpoch(): boolean {
    const lacksRecord = ['missing', 'earlier', 'rolledBack', 'abandoned'].includes(
      this.#finding.kind,
    );
    return this.#ownEpoch === 0 && (lacksRecord || this.#isForgotten());
  }

  /** The lineage of the next epoch; empty if it takes a new one. An abandoned record may have this cluster's. */
  get lineage(): string {
    if (this.#finding.kind === 'abandoned') return '';
    return this.#dependencies.cluster.witness?.lineage ?? this.partner?.lineage ?? '';
  }

  /** An etcd drops the `witness` attribute of the members in its own store. */
  #isForgotten(): boolean {
    const use = this.#dependencies.cluster.witness;
    const { partner } = this;
    if (partner === undefined) return false;
    if (use === undefined) return partner.lineage !== '';
    return partner.epoch < use.epoch && partner.appliedIndex >= use.epoch;
  }

  /**
   * This member has begun an epoch, and makes one attempt to write its first record. Nobody ever
   * makes a second: the record might be missing because it was deleted while a member ran alone.
   */
  began(epoch: number): void {
    this.#ownEpoch = epoch;
    this.#lookedAtMs = Number.NEGATIVE_INFINITY;
  }

  #verdict(): Verdict {
    const own = this.#ownVerdict();
    const mayKnowLess =
      own.state === 'ready' || own === SETTING_UP || this.#finding.kind === 'later';
    return mayKnowLess && this.partner?.isTroubled === true ? OTHER_TROUBLED : own;
  }

  #ownVerdict(): Verdict {
    const { scope, driver } = this.#dependencies;
    const verdict = verdictOn(this.#finding, this.#options.localId);
    if (driver.node.leadsAlone) {
      const problem = verdict.state === 'unusable' ? `; ${verdict.reason}` : '';
      return { ...ALONE, reason: ALONE.reason + problem };
    }
    const { kind } = this.#finding;
    const lacksRecord = kind === 'missing' || kind === 'earlier';
    if (this.#epoch !== 0) {
      const isNew = this.#newest === undefined && scope.nowMs() - this.#epochSinceMs < SETUP_MS;
      return lacksRecord && isNew ? SETTING_UP : verdict;
    }
    if (this.obstacle !== undefined) return { state: 'unused', reason: this.obstacle };
    // A follower may not have applied yet what makes the record this cluster's.
    const isUnsure = kind === 'foreign' && !driver.isLeader;
    return verdict.state === 'unusable' && !lacksRecord && !isUnsure ? verdict : SETTING_UP;
  }

  #tick(): void {
    const { scope, driver, isPartnerFull } = this.#dependencies;
    this.#followEpoch();
    driver.reportPartner(isPartnerFull());
    const { state, reason } = this.#verdict();
    if (reason !== this.#toldReason) {
      this.#toldReason = reason;
      const isFine = state === 'ready' || state === 'unused';
      this.#logger[isFine ? 'info' : 'warn'](reason, { witness: state });
    }
    const isCalm = state === 'ready' || this.obstacle !== undefined;
    const pauseMs = driver.needsWitness ? URGENT_MS : isCalm ? CALM_MS : WATCHFUL_MS;
    if (this.#isBusy || scope.nowMs() - this.#lookedAtMs < pauseMs) return;
    this.#isBusy = true;
    this.#lookedAtMs = scope.nowMs();
    void this.#look()
      .catch((error: unknown) => {
        this.#finding = { kind: 'away', cause: errorText(error) };
        // The other cluster may not have been able to answer.
        if (this.#knock !== undefined) this.#knock.version = '';
      })
      .finally(() => {
        this.#isBusy = false;
      });
  }

  #followEpoch(): void {
    const { scope, cluster } = this.#dependencies;
    const epoch = cluster.witness?.epoch ?? 0;
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#epochSinceMs = scope.nowMs();
    this.#newest = undefined;
    this.#finding = { kind: 'unread' };
    this.#lookedAtMs = Number.NEGATIVE_INFINITY;
  }

  async #checkConditions(): Promise<boolean> {
    if (this.#keepsConditions !== undefined) return this.#keepsConditions;
    const name = `probe-${formatId(this.#options.localId)}`;
    const trusted = await trustedRecords(this.#untried, name, this.#dependencies);
    this.#records = trusted ?? this.#records;
    this.#keepsConditions = trusted !== undefined;
    return this.#keepsConditions;
  }

  async #look(): Promise<void> {
    const { driver } = this.#dependencies;
    if (!(await this.#checkConditions())) {
      this.#finding = { kind: 'ignoresConditions' };
      return;
    }
    const found = await this.#records.read(RECORD_NAME);
    const finding = this.#examine(found);
    const version = found?.version;
    if (this.#ownEpoch !== 0) return await this.#writeFirst(finding, version);
    this.#finding = finding;
    if (finding.kind === 'earlier') return await this.#retire(finding.record, version);
    if (finding.kind === 'foreign') return await this.#knockOnce(finding.record, version);
    if (finding.kind === 'abandoned') return await this.#disown(finding.record, version);
    if (finding.kind === 'current' && driver.isLeader && !driver.needsWitness)
      void this.#owner.store(this.#records, finding.record.lineage);
    // An old record may list the other member, so the one that runs alone writes its own again.
    const isUsable =
      finding.kind === 'current' || (finding.kind === 'rolledBack' && driver.node.leadsAlone);
    if (!isUsable) return;
    const next = driver.witnessRead(finding.record);
    const sequence = (this.#newest ?? finding.record).sequence + 1;
    const { lineage, leader } = finding.record;
    if (next !== undefined) {
      if (await this.#write({ ...next, lineage, sequence }, version)) driver.witnessWritten(next);
    } else if (leader === KNOCK && driver.isLeader && finding.kind === 'current') {
      await this.#write({ ...finding.record, leader: this.#options.localId, sequence }, version);
    }
  }

  #examine(found: VersionedRecord | undefined): Finding {
    this.#followEpoch();
    if (found === undefined) return { kind: 'missing' };
    const record = decodeRecord(found.bytes);
    if (record === undefined) return { kind: 'unreadable' };
    const { cluster, driver } = this.#dependencies;
    if (record.lineage !== cluster.witness?.lineage) return this.#foreign(record, found);
    if (this.#epoch === 0 || record.epoch < this.#epoch) return { kind: 'earlier', record };
    if (record.epoch > this.#epoch) {
      // A leader knows all epochs, unless its cluster was forced from an old copy.
      return driver.isLeader ? this.#foreign(record, found) : { kind: 'later', record };
    }
    if (record.sequence < (this.#newest?.sequence ?? 0)) return { kind: 'rolledBack', record };
    this.#newest = record;
    return { kind: 'current', record };
  }

  #foreign(record: StoredRecord, { version }: VersionedRecord): Finding {
    if (record.leader !== KNOCK) return { kind: 'foreign', record };
    const nowMs = this.#dependencies.scope.nowMs();
    if (this.#knock?.version !== version) {
      this.#knock = { lineage: record.lineage, version, sinceMs: nowMs };
    }
    return { kind: nowMs - this.#knock.sinceMs < KNOCK_MS ? 'foreign' : 'abandoned', record };
  }

  /**
   * Knocks only once in a process. A cluster that has answered would otherwise lose its record at its next
   * outage.
   */
  async #knockOnce(record: StoredRecord, version: string | undefined): Promise<void> {
    if (!this.#dependencies.driver.isLeader || this.#knock?.lineage === record.lineage) return;
    if (!this.partner && !(await this.#owner.isSuccessor(this.#records, record.lineage))) return;
    await this.#write({ ...record, leader: KNOCK, sequence: record.sequence + 1 }, version);
  }

  async #disown(record: StoredRecord, version: string | undefined): Promise<void> {
    if (this.partner || record.members.length === 0 || !this.#dependencies.driver.isLeader) return;
    if (!(await this.#owner.isSuccessor(this.#records, record.lineage))) return;
    const sinceMs = this.#knock?.sinceMs;
    await this.#write({ ...record, sequence: record.sequence + 1, members: [] }, version);
    // It is still abandoned, so a partner that joins need not wait again.
    if (this.#knock !== undefined && sinceMs !== undefined) this.#knock.sinceMs = sinceMs;
  }

  /** The first record lists nobody. Raft lists both when it knows that both are complete. */
  async #writeFirst(finding: Finding, version: string | undefined): Promise<void> {
    const use = this.#dependencies.cluster.witness;
    const isFree = ['missing', 'earlier', 'abandoned'].includes(finding.kind);
    const isDue = use?.epoch === this.#ownEpoch && isFree;
    this.#ownEpoch = 0;
    this.#finding = { kind: 'unread' };
    if (!isDue) return;
    await this.#write({ ...use, sequence: 1, term: 0, leader: NO_NODE, members: [] }, version);
  }

  /** After `--force-new-cluster`, the member that was given up must not find itself listed. */
  async #retire(record: StoredRecord, version: string | undefined): Promise<void> {
    const { driver, reads, cluster } = this.#dependencies;
    if (this.#epoch !== 0 || !driver.isLeader || record.members.length === 0) return;
    // Now this member knows every epoch that had begun when the record was read.
    const isCurrent = await reads.ready().then(
      () => true,
      () => false,
    );
    if (!isCurrent || cluster.witness?.epoch !== 0) return;
    await this.#write({ ...record, sequence: record.sequence + 1, members: [] }, version);
  }

  /** Resolves to whether the record is written. */
  async #write(record: StoredRecord, version: string | undefined): Promise<boolean> {
    const { lineage, epoch, sequence = 0 } = this.#newest ?? {};
    const isNewer =
      record.lineage !== lineage || record.epoch !== epoch || record.sequence > sequence;
    invariant(isNewer, 'the records of an epoch have rising numbers', record.sequence, sequence);
    const bytes = encodeRecord(record);
    // After a failure, test the witness again: one that can only be read must not seem healthy.
    this.#keepsConditions = undefined;
    const result = await this.#records.replace(RECORD_NAME, bytes, version);
    if (result.outcome === 'conflict') return false;
    this.#keepsConditions = true;
    this.#writes++;
    this.#finding = this.#examine({ bytes, version: result.version });
    return true;
  }
}
