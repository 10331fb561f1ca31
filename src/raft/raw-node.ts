import { visibleIndex } from './announcements.js';
import { encodeConfChange } from './confchange/codec.js';
import {
  type AnyConfChange,
  ConfChangeType,
  confChangeEntryType,
  toConfChangeV2,
} from './confchange/types.js';
import { RaftCore } from './core.js';
import { NO_LIMIT } from './entry-size.js';
import {
  LocalMessageError,
  PeerNotFoundError,
  RaftConfigError,
  RaftInvariantError,
} from './errors.js';
import { newEntriesOf } from './follower.js';
import { forceTransfer } from './leader.js';
import { applyConfChange } from './membership.js';
import {
  createMessage,
  isLocalMessageType,
  isLocalTarget,
  isResponseMessageType,
} from './messages.js';
import type { RaftDependencies, RaftOptions } from './options.js';
import {
  needsStorageAppend,
  type Ready,
  storageAppend,
  storageAppendResponse,
  storageApply,
  storageApplyResponse,
} from './ready.js';
import { resumeAppends } from './replication.js';
import { type BasicStatus, basicStatus, type Status, status } from './status.js';
import { step, tick } from './step.js';
import { ProgressState } from './tracker/progress.js';
import { becomeFollower } from './transitions.js';
import {
  type ConfState,
  EMPTY_BYTES,
  EMPTY_HARD_STATE,
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  NO_NODE,
  type NodeId,
  RaftState,
  type SoftState,
} from './types.js';
import { needsWitness, useWitness, witnessRead, witnessWritten } from './witness/rules.js';
import type { WitnessRecord } from './witness/state.js';

/** An initial member of a new cluster. */
export interface BootstrapPeer {
  readonly id: NodeId;
  /** The context of the entry that adds it. */
  readonly context: Uint8Array;
}

/** What may be asked of a node at any time, without any effect on it. */
export type RaftView = Pick<
  RawNode,
  | 'id'
  | 'isLeader'
  | 'leader'
  | 'term'
  | 'proposalTerm'
  | 'lastIndex'
  | 'committedIndex'
  | 'knownCommitIndex'
  | 'visibleIndex'
  | 'reportedIndex'
  | 'entries'
  | 'matchIndex'
  | 'isReplicating'
  | 'isMissingOnFollower'
  | 'isAlone'
  | 'leadsAlone'
  | 'hasStandIn'
>;

/** Message types from other members to which the rules for terms do not apply. */
const TERMLESS_TYPES: ReadonlySet<MessageType> = new Set<MessageType>([
  MessageType.propose,
  MessageType.readIndex,
  MessageType.transferLeader,
]);

/**
 * One member of a Raft group: a deterministic state machine without I/O, clock or promises, structured like
 * RawNode in etcd-io/raft. The owner provides input (`tick`, `step`, `propose`, …). After each turn, while
 * {@link hasReady} is true, the owner takes a {@link Ready} and processes it:
 *
 * - **Synchronous writes:** persist `hardState`, `entries` and `snapshot`, and add them to the storage. Then
 *   send `messages`, apply `snapshot` and `committedEntries` (with {@link applyConfChange} for configuration
 *   changes), and call {@link advance}.
 * - **Asynchronous writes** (`asyncStorageWrites`): send `messages` at once. A message to `APPEND_THREAD` is
 *   a request to persist its entries, snapshot and hard state (`term`, `vote`, `commit`, unless all are 0). A
 *   message to `APPLY_THREAD` is a request to apply its entries. Each thread processes its messages in order
 *   and loses none. After each message it delivers the `responses`: to other members, or to this one with
 *   {@link step}. Meanwhile, further Readies may be taken. The responses of a `storageAppend` must not be
 *   sent before its writes are durable and in the storage.
 *
 * Message and entry objects are shared and must not be modified.
 */
export class RawNode {
  readonly #core: RaftCore;
  #previousSoftState: SoftState;
  #previousHardState: HardState;
  /** Synchronous mode: messages for the core that are delivered when the current Ready is done. */
  #stepsOnAdvance: Message[] = [];
  #awaitsAdvance = false;

  /**
   * Starts from the content of the storage. Throws {@link RaftConfigError}, {@link ConfChangeError} or {@link
   * RaftInvariantError} if the options or the stored state are inconsistent.
   */
  constructor(options: RaftOptions, dependencies: RaftDependencies) {
    const core = new RaftCore(options, dependencies);
    this.#core = core;
    becomeFollower(core, core.term, NO_NODE);
    this.#previousSoftState = { leader: core.leader, state: core.state };
    this.#previousHardState = { term: core.term, vote: core.vote, commit: core.log.committed };
  }

  /** Creates a new cluster: every member starts with the same entries, which add all members. */
  bootstrap(peers: readonly BootstrapPeer[]): void {
    const core = this.#core;
    if (peers.length === 0) throw new RaftConfigError('bootstrap needs at least one peer');
    if (core.log.storage.lastIndex() !== 0) {
      throw new RaftConfigError("can't bootstrap a nonempty storage");
    }
    // Make sure that the first Ready contains a hard state.
    this.#previousHardState = EMPTY_HARD_STATE;
    becomeFollower(core, 1, NO_NODE);
    const entries: Entry[] = peers.map(({ id, context }, position) => {
      const change = { id: 0n, type: ConfChangeType.addNode, nodeId: id, context };
      const data = encodeConfChange(change);
      return { type: EntryType.confChange, term: 1, index: position + 1, data };
    });
    core.log.append(entries);
    // Every member has these entries, so they are committed. The owner will still apply them as usual, but
    // applying them here as well lets this member campaign before that.
    core.log.commitTo(entries.length);
    for (const { id } of peers) {
      const change = { id: 0n, type: ConfChangeType.addNode, nodeId: id, context: EMPTY_BYTES };
      applyConfChange(core, toConfChangeV2(change));
    }
  }

  /** One tick of the logical clock: heartbeats, elections, quorum checks. */
  tick(): void {
    tick(this.#core);
  }

  /**
   * Handles a message from another member or from this member's storage.
   *
   * Throws {@link LocalMessageError} or {@link PeerNotFoundError} for an unexpected message, which is
   * ignored; {@link ProposalDroppedError} if a forwarded proposal is dropped; and {@link RaftInvariantError}
   * if continuing would be unsafe.
   */
  step(message: Message): void {
    const { type, from, term } = message;
    if (!isLocalTarget(from)) {
      const isTermless = term === 0 && from !== this.#core.id && !TERMLESS_TYPES.has(type);
      if (isLocalMessageType(type) || isTermless) throw new LocalMessageError();
      if (isResponseMessageType(type) && this.#core.tracker.get(from) === undefined) {
        throw new PeerNotFoundError();
      }
    }
    step(this.#core, message);
  }

  /** The entries that {@link step} would add to the log for this append. */
  newEntriesOf(append: Message): readonly Entry[] {
    return newEntriesOf(this.#core, append);
  }

  /**
   * Proposes one entry per element. Either all are committed in this order, possibly with other entries in
   * between, or none. A follower forwards the batch to its leader, where it may be lost. Throws {@link
   * ProposalDroppedError} if it is certainly not accepted.
   */
  propose(batch: readonly Uint8Array[]): void {
    const entries: Entry[] = [];
    for (const data of batch) entries.push({ type: EntryType.normal, term: 0, index: 0, data });
    this.#step({
      type: MessageType.propose,
      from: this.#core.id,
      term: this.proposalTerm,
      entries,
    });
  }

  /**
   * The only term in which what is proposed now can join the log; 0 if that is not known. The proposal is *stamped*:
   * it has this term like any other message, so members of later terms ignore it, and none has to forward it.
   */
  get proposalTerm(): number {
    const { options, leaderHonoursStamps, term } = this.#core;
    return options.stampsProposals && (this.isLeader || leaderHonoursStamps) ? term : 0;
  }

  /**
   * Proposes a configuration change. If it does not fit, or another one is in progress, the leader appends an
   * entry without effect instead. Throws {@link ProposalDroppedError}.
   */
  proposeConfChange(change: AnyConfChange): void {
    const data = encodeConfChange(change);
    const entry = { type: confChangeEntryType(change), term: 0, index: 0, data };
    this.#step({ type: MessageType.propose, entries: [entry] });
  }

  /**
   * Switches to the configuration after a change that has just been applied, and returns it. Do not call it
   * for changes that the application rejects. Throws {@link ConfChangeError} if the change does not fit.
   */
  applyConfChange(change: AnyConfChange): ConfState {
    return applyConfChange(this.#core, toConfChangeV2(change));
  }

  /** Starts an election now. */
  campaign(): void {
    this.#step({ type: MessageType.hup });
  }

  /**
   * Sets whether this member may start elections, on its own or at the leader's request. The owner forbids it
   * while the member could not work as the leader.
   */
  allowCampaigns(mayCampaign: boolean): void {
    this.#core.mayCampaign = mayCampaign;
  }

  /** For simulations: gives up the leadership without a successor. The others elect a new leader when the heartbeats stop. */
  stepDown(): void {
    const core = this.#core;
    if (core.state === RaftState.leader) becomeFollower(core, core.term, NO_NODE);
  }

  /**
   * Switches the witness of two voters on, or off with 0. `epoch` is the index of a configuration
   * change that has just been applied, or that a start or a snapshot has found applied. A change of
   * the voters ends the epoch.
   */
  useWitness(epoch: number): void {
    useWitness(this.#core, epoch);
  }

  /** Whether the owner should read the witness now. It may do so at any other time too. */
  get needsWitness(): boolean {
    const { witness } = this.#core;
    return witness !== undefined && needsWitness(this.#core, witness);
  }

  /**
   * Handles a record that was read from the witness, however long ago. If it returns another, the
   * owner writes that on the condition that the one that was read is still there.
   */
  witnessRead(record: WitnessRecord): WitnessRecord | undefined {
    const { witness } = this.#core;
    return witness === undefined ? undefined : witnessRead(this.#core, witness, record);
  }

  /** Reports that such a write has certainly succeeded. Other outcomes need no report. */
  witnessWritten(record: WitnessRecord): void {
    const { witness } = this.#core;
    if (witness !== undefined) witnessWritten(this.#core, witness, record);
  }

  /** Whether this leader commits without the other voter. */
  get leadsAlone(): boolean {
    return this.#core.witness?.isAlone === true;
  }

  /** While the other voter is unfit, a leader that is alone does not list it again. */
  reportPartner(isUnfit: boolean): void {
    if (this.#core.witness !== undefined) this.#core.witness.isPartnerUnfit = isUnfit;
  }

  /** Whether the other voter could go on without this one, as far as this one knows. */
  get hasStandIn(): boolean {
    const { witness } = this.#core;
    return witness?.seen?.members.includes(witness.partner) === true && witness.waitedTicks === 0;
  }

  /** Requests a read. A read state with this context follows, unless messages are lost. */
  readIndex(context: Uint8Array): void {
    const entry = { type: EntryType.normal, term: 0, index: 0, data: context };
    this.#step({ type: MessageType.readIndex, entries: [entry] });
  }

  /**
   * Asks the leader (this or another member) to transfer its leadership to `transferee`. If this member leads and
   * `isForced` is set, it does not wait until the transferee has the whole log.
   */
  transferLeader(transferee: NodeId, isForced = false): void {
    this.#step({ type: MessageType.transferLeader, from: transferee });
    if (isForced && this.isLeader) forceTransfer(this.#core);
  }

  /** Lets a follower vote at once, although it has recently heard from its leader. */
  forgetLeader(): void {
    this.#step({ type: MessageType.forgetLeader });
  }

  /** Call it when entries that were only on disk have been read, see `EvictedEntries`. */
  resumeAppends(): void {
    if (this.isLeader) resumeAppends(this.#core);
  }

  /** Reports that messages to `id` are lost. */
  reportUnreachable(id: NodeId): void {
    this.#step({ type: MessageType.unreachable, from: id });
  }

  /** Reports whether a snapshot was delivered to `id`. Until this is called, no appends are sent there. */
  reportSnapshot(id: NodeId, ok: boolean): void {
    this.#step({ type: MessageType.snapshotStatus, from: id, reject: !ok });
  }

  #step(fields: Parameters<typeof createMessage>[0]): void {
    step(this.#core, createMessage(fields));
  }

  /** Whether {@link ready} would return any work. */
  hasReady(): boolean {
    const core = this.#core;
    return (
      core.messages.length > 0 ||
      core.messagesAfterAppend.length > 0 ||
      core.readStates.length > 0 ||
      core.log.unstable.hasNextEntries ||
      core.log.hasNextCommittedEntries(this.#allowUnstable) ||
      this.#softStateChanged() ||
      this.#hardStateChanged() ||
      core.log.unstable.nextSnapshot() !== undefined
    );
  }

  /** Returns the pending work, see the class comment. In synchronous mode, only one Ready may be active. */
  ready(): Ready {
    const core = this.#core;
    if (this.#awaitsAdvance) throw new RaftInvariantError('ready() without advance()');
    const ready = core.options.asyncStorageWrites ? this.#asyncReady() : this.#syncReady();
    if (ready.softState !== undefined) this.#previousSoftState = ready.softState;
    if (ready.hardState !== undefined) this.#previousHardState = ready.hardState;
    core.readStates = [];
    core.messages = [];
    core.messagesAfterAppend = [];
    core.log.unstable.acceptInProgress();
    core.log.acceptApplying(ready.committedEntries, this.#allowUnstable);
    return ready;
  }

  #asyncReady(): Ready {
    const ready = this.#readyWith(this.#core.messages);
    if (needsStorageAppend(this.#core, ready)) {
      this.#core.messages.push(storageAppend(this.#core, ready));
    }
    if (ready.committedEntries.length > 0) {
      this.#core.messages.push(storageApply(this.#core, ready.committedEntries));
    }
    return ready;
  }

  #syncReady(): Ready {
    const core = this.#core;
    const ready = this.#readyWith(core.messages);
    for (const message of core.messagesAfterAppend) {
      (message.to === core.id ? this.#stepsOnAdvance : core.messages).push(message);
    }
    const appended = storageAppendResponse(core, ready.snapshot);
    if (appended !== undefined) this.#stepsOnAdvance.push(appended);
    if (ready.committedEntries.length > 0) {
      this.#stepsOnAdvance.push(storageApplyResponse(core, ready.committedEntries));
    }
    this.#awaitsAdvance = true;
    return ready;
  }

  #readyWith(messages: readonly Message[]): Ready {
    const core = this.#core;
    const { log, term, vote } = core;
    const { unstable, committed: commit } = log;
    const entries = unstable.hasNextEntries ? unstable.nextEntries() : [];
    const previous = this.#previousHardState;
    return {
      softState: this.#softStateChanged() ? { leader: core.leader, state: core.state } : undefined,
      hardState: this.#hardStateChanged() ? { term, vote, commit } : undefined,
      readStates: core.readStates,
      entries,
      snapshot: unstable.nextSnapshot(),
      committedEntries: log.nextCommittedEntries(this.#allowUnstable),
      messages,
      mustSync: entries.length > 0 || vote !== previous.vote || term !== previous.term,
    };
  }

  /**
   * Synchronous mode: reports that the current Ready is done. Throws {@link RaftInvariantError} in
   * asynchronous mode.
   */
  advance(): void {
    if (this.#core.options.asyncStorageWrites) {
      throw new RaftInvariantError('advance() must not be called with asynchronous writes');
    }
    const steps = this.#stepsOnAdvance;
    this.#stepsOnAdvance = [];
    this.#awaitsAdvance = false;
    for (const message of steps) step(this.#core, message);
  }

  /** The state of this member, with the progress of all others if it is the leader. */
  status(): Status {
    return status(this.#core);
  }

  /** The state of this member only; cheap. */
  basicStatus(): BasicStatus {
    return basicStatus(this.#core);
  }

  get id(): NodeId {
    return this.#core.id;
  }

  get isLeader(): boolean {
    return this.#core.state === RaftState.leader;
  }

  /** The leader as far as this member knows; `NO_NODE` if unknown. */
  get leader(): NodeId {
    return this.#core.leader;
  }

  get term(): number {
    return this.#core.term;
  }

  /** The highest index that is known to be committed. */
  get committedIndex(): number {
    return this.#core.log.committed;
  }

  /** The same, but also beyond this member's log. */
  get knownCommitIndex(): number {
    return Math.max(this.#core.log.committed, this.#core.leaderCommit);
  }

  /**
   * On the leader, the highest index that any member may have committed; elsewhere the commit index. So it can
   * decrease when the leadership ends.
   */
  get visibleIndex(): number {
    return visibleIndex(this.#core);
  }

  /** The entries from `first` to `last`, which must exist; none if they are compacted. */
  entries(first: number, last: number): readonly Entry[] {
    return first > last ? [] : (this.#core.log.slice(first, last + 1, NO_LIMIT) ?? []);
  }

  /** The last entry of the log, also if it is not in the storage yet. */
  get lastIndex(): number {
    return this.#core.log.lastIndex();
  }

  /** The highest index that the owner has reported as applied. It may have applied more, ahead of its disk. */
  get reportedIndex(): number {
    return this.#core.log.applied;
  }

  /**
   * On the leader, the index up to which the member's log matches its own. Undefined on other members, or for an
   * unknown `id`.
   */
  matchIndex(id: NodeId): number | undefined {
    return this.isLeader ? this.#core.tracker.get(id)?.match : undefined;
  }

  /**
   * Whether a member receives this leader's new entries as they come. False while it needs a snapshot or is being
   * probed.
   */
  isReplicating(id: NodeId): boolean {
    return this.isLeader && this.#core.tracker.get(id)?.state === ProgressState.replicate;
  }

  /** Whether this member leads, and another one has not acknowledged the entry. */
  isMissingOnFollower(index: number): boolean {
    return this.isLeader && this.#core.tracker.ordered.some(({ match }) => match < index);
  }

  /** Whether this member is the whole configuration, and needs nobody to elect it. */
  get isAlone(): boolean {
    const { tracker, id } = this.#core;
    return tracker.isOnlyVoter(id) && tracker.ordered.length === 1;
  }

  /** For simulations: sets the number of ticks until the next election, until the role or term changes. */
  setRandomizedElectionTicks(ticks: number): void {
    this.#core.randomizedElectionTicks = ticks;
  }

  /** In synchronous mode, one Ready makes the entries stable and then applies them. */
  get #allowUnstable(): boolean {
    const { asyncStorageWrites, appliesAhead } = this.#core.options;
    return appliesAhead || !asyncStorageWrites;
  }

  #softStateChanged(): boolean {
    const { leader, state } = this.#previousSoftState;
    return this.#core.leader !== leader || this.#core.state !== state;
  }

  #hardStateChanged(): boolean {
    const { term, vote, commit } = this.#previousHardState;
    const core = this.#core;
    return core.term !== term || core.vote !== vote || core.log.committed !== commit;
  }
}
