import type { Clock } from '../../base/clock.js';
import { asError, errorText } from '../../base/errors.js';
import { invariant } from '../../base/invariant.js';
import type { Logger } from '../../base/logger.js';
import {
  type AnyConfChange,
  APPEND_THREAD,
  APPLY_THREAD,
  LocalMessageError,
  type MemoryStorage,
  type Message,
  MessageType,
  NO_NODE,
  type NodeId,
  PeerNotFoundError,
  ProposalDroppedError,
  type RaftView,
  type RawNode,
  type ReadState,
  type SoftState,
  type WitnessRecord,
} from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { Wal } from '../../storage/wal/index.js';
import { AppendGate, type AppendSpace, type AppendStreams } from './append-gate.js';
import { type AppendDriver, AppendQueue, type SnapshotOwner } from './append-queue.js';
import { type ApplyDriver, type ApplyOwner, ApplyQueue, type EntryApplier } from './apply-queue.js';
import { DurableLog } from './durable-log.js';
import { UnappliedBytes } from './unapplied-bytes.js';

export interface RaftDriverOptions {
  readonly tickMs: number;
}

/** Why a member must not campaign. Each reason has one owner, who alone lifts it. */
export type CampaignBan = 'disk hangs' | 'no data' | 'timeline';

/** The owner of the log and the state. */
export interface DriverOwner extends ApplyOwner, SnapshotOwner {
  roleChanged(state: SoftState): void;
  /** The member must stop: its WAL could not be written, or its state may be wrong. */
  failed(error: Error): void;
}

/** The receivers of Raft's output. */
export interface DriverOutlets {
  readonly applier: EntryApplier;
  /** Sends messages to other members. */
  readonly peers: AppendStreams & { send(messages: readonly Message[]): void };
  readonly reads: { readStates(states: readonly ReadState[]): void };
  readonly owner: DriverOwner;
  /**
   * Gets the proposals of other members. `reviewWaiting` is called when Raft may take proposals that it has
   * refused.
   */
  readonly admission: { receive(message: Message): void; reviewWaiting(): void };
}

export interface RaftDriverDependencies {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  readonly wal: Wal;
  /** While the backend is full, no entries are applied. */
  readonly backend: Pick<Backend, 'isFull' | 'whenNotFull'>;
  /** Asked last before Raft takes entries from a leader. */
  readonly freeSpace?: AppendSpace | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs a RawNode with asynchronous storage writes: it provides ticks and messages, and passes the
 * node's output to an {@link AppendQueue}, an {@link ApplyQueue} and the other members. The node
 * continues during an fsync, so the next batch is collected meanwhile, and heartbeats never wait
 * for the disk.
 */
export class RaftDriver implements AppendDriver, ApplyDriver {
  /**
   * A read-only view of Raft. Only the driver changes Raft's state, because it must pass on Raft's output
   * after each change.
   */
  readonly node: RaftView;
  readonly durable: DurableLog;
  readonly #options: RaftDriverOptions;
  readonly #node: RawNode;
  readonly #storage: MemoryStorage;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #gate: AppendGate;
  readonly #appends: AppendQueue;
  readonly #applies: ApplyQueue;
  readonly #bans = new Set<CampaignBan>();
  #outlets: DriverOutlets | undefined;
  #isProcessing = false;
  #cancelTicks: (() => void) | undefined;
  #leaderHeardMs = Number.NEGATIVE_INFINITY;
  /** The end of the log after the last proposal in the current role. */
  #proposedIndex = 0;
  #isStopped = false;

  constructor(options: RaftDriverOptions, dependencies: RaftDriverDependencies) {
    const { node, storage, wal, backend, freeSpace, clock, logger } = dependencies;
    this.#options = options;
    this.node = node;
    this.#node = node;
    this.#storage = storage;
    this.#clock = clock;
    this.#logger = logger.child('server/raft');
    const durable = new DurableLog(storage.lastIndex());
    this.durable = durable;
    this.#applies = new ApplyQueue({ driver: this, node, backend, durable, clock });
    const unapplied = new UnappliedBytes(() => Math.min(this.#applies.index, durable.index));
    const shared = { driver: this, applies: this.#applies, durable, unapplied };
    this.#appends = new AppendQueue({ memberId: node.id }, { ...shared, storage, wal });
    this.#gate = new AppendGate({ ...shared, node, appends: this.#appends, freeSpace });
  }

  /**
   * Sets the receivers of Raft's output, which are themselves built on the driver. Call it before {@link
   * start}.
   */
  attach(outlets: DriverOutlets): void {
    this.#outlets = outlets;
  }

  get outlets(): DriverOutlets {
    invariant(this.#outlets !== undefined, 'the driver is attached before it starts');
    return this.#outlets;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  start(): void {
    this.#cancelTicks = this.#clock.setInterval(() => {
      // As in etcd, the time that a vote waits for the disk does not count toward the next election.
      if (this.leader !== NO_NODE || !this.isWritingVote) this.#node.tick();
      this.#retryAdmission();
      this.process();
    }, this.#options.tickMs);
    this.process();
  }

  /**
   * Stops ticks and applying. Pending writes to the log finish, but have no effect. Resolves when no entry is
   * being applied and no snapshot is being installed.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTicks?.();
    this.#outlets?.applier.stop();
    await this.#applies.stop();
    await this.#appends.stop();
  }

  /** Advances the logical clock by several ticks. */
  advanceTicks(ticks: number): void {
    for (let count = 0; count < ticks; count++) this.#node.tick();
    this.process();
  }

  get isLeader(): boolean {
    return this.#node.isLeader;
  }

  get leader(): NodeId {
    return this.#node.leader;
  }

  get term(): number {
    return this.#node.term;
  }

  get committedIndex(): number {
    return this.#node.committedIndex;
  }

  /** See {@link AppendGate.aheadShare}. */
  get aheadShare(): number {
    return this.#gate.aheadShare;
  }

  get isWritingVote(): boolean {
    return this.#appends.isWritingVote;
  }

  get isLogHandedOver(): boolean {
    return this.#appends.isEmpty;
  }

  get hasWaitingAppends(): boolean {
    return this.#gate.hasWaiting;
  }

  get hasPausedAppends(): boolean {
    return this.#gate.hasPaused;
  }

  get lastIndex(): number {
    return this.#storage.lastIndex();
  }

  get lastTerm(): number {
    return this.#storage.term(this.lastIndex) ?? 0;
  }

  /** Whether Raft has accepted the snapshot at this index, and it is not installed yet. */
  awaitsSnapshot(index: number): boolean {
    return this.#appends.awaitsSnapshot(index);
  }

  /** Proposes entries as one batch. Throws ProposalDroppedError if they are certainly not accepted. */
  propose(batch: readonly Uint8Array[]): void {
    this.#node.propose(batch);
    this.#proposedIndex = this.#node.lastIndex;
    this.process();
  }

  /** Adds an entry without effect, if this member leads and takes proposals. */
  proposeNothing(): void {
    try {
      if (this.isLeader) this.propose([Buffer.alloc(0)]);
    } catch (error) {
      if (!(error instanceof ProposalDroppedError)) throw error;
    }
  }

  /** Whether this member leads others, and the last batch that it has proposed is not committed yet. */
  get isAppendInFlight(): boolean {
    return this.isLeader && this.committedIndex < this.#proposedIndex && !this.node.isAlone;
  }

  /** Proposes a change of the membership. Throws ProposalDroppedError if it is certainly not accepted. */
  proposeConfChange(change: AnyConfChange): void {
    this.#node.proposeConfChange(change);
    this.process();
  }

  /** When the last message from the leader arrived, on the monotonic clock. */
  get leaderHeardMs(): number {
    return this.#leaderHeardMs;
  }

  /** Handles messages of other members. */
  receive(messages: readonly Message[]): void {
    if (this.#isStopped) return;
    for (const message of messages) this.#receiveOne(message);
    const { leader } = this.#node;
    if (messages.some(({ from }) => from === leader)) this.#leaderHeardMs = this.#clock.nowMs();
    this.process();
  }

  #receiveOne(message: Message): void {
    try {
      if (message.type === MessageType.append) this.#gate.receive(message);
      else if (message.type === MessageType.propose) this.outlets.admission.receive(message);
      else this.#node.step(message);
    } catch (error) {
      // Late or wrong messages from another member are harmless and can be ignored.
      const isExpected = error instanceof PeerNotFoundError || error instanceof LocalMessageError;
      if (!isExpected) this.fail(error);
    }
  }

  /** Gives Raft a proposal as it is. Call {@link process} afterwards. Throws ProposalDroppedError. */
  stepProposal(message: Message): void {
    this.#node.step(message);
  }

  #retryAdmission(): void {
    try {
      if (!this.#isStopped) this.outlets.admission.reviewWaiting();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Entries for members that are behind have been read from disk. */
  resumeAppends(): void {
    if (this.#isStopped) return;
    this.#node.resumeAppends();
    this.process();
  }

  reportUnreachable(id: NodeId): void {
    this.#node.reportUnreachable(id);
    this.process();
  }

  /** Tells Raft whether a snapshot was delivered, so that it sends appends again. */
  reportSnapshot(id: NodeId, succeeded: boolean): void {
    this.#node.reportSnapshot(id, succeeded);
    this.process();
  }

  /** See {@link RawNode.transferLeader}. */
  transferLeader(transferee: NodeId, isForced = false): void {
    this.#node.transferLeader(transferee, isForced);
    this.process();
  }

  /** Sets or lifts one ban. The member campaigns only while there is none. */
  allowCampaigns(isAllowed: boolean, ban: CampaignBan): void {
    if (isAllowed) this.#bans.delete(ban);
    else this.#bans.add(ban);
    this.#node.allowCampaigns(this.mayCampaign);
  }

  get mayCampaign(): boolean {
    return this.#bans.size === 0;
  }

  readIndex(context: Uint8Array): void {
    this.#node.readIndex(context);
    this.process();
  }

  /** Lets this follower vote for another leader at once. */
  forgetLeader(): void {
    this.#node.forgetLeader();
    this.process();
  }

  campaign(): void {
    this.#node.campaign();
    this.process();
  }

  useWitness(epoch: number): void {
    this.#node.useWitness(epoch);
  }

  reportPartner(isUnfit: boolean): void {
    this.#node.reportPartner(isUnfit);
  }

  get needsWitness(): boolean {
    return !this.#isStopped && this.#node.needsWitness;
  }

  /** Returns the record that should replace this one. */
  witnessRead(record: WitnessRecord): WitnessRecord | undefined {
    if (this.#isStopped) return undefined;
    const next = this.#node.witnessRead(record);
    this.process();
    return next;
  }

  witnessWritten(record: WitnessRecord): void {
    if (this.#isStopped) return;
    this.#node.witnessWritten(record);
    this.process();
  }

  /** Processes all pending output of the node. */
  process(): void {
    if (this.#isProcessing || this.#isStopped) return;
    this.#isProcessing = true;
    try {
      while (!this.#isStopped) {
        if (this.#node.hasReady()) this.#handleReady();
        else if (!this.#gate.admitNext()) break;
      }
    } catch (error) {
      this.fail(error);
    } finally {
      this.#isProcessing = false;
    }
  }

  #handleReady(): void {
    const ready = this.#node.ready();
    const { owner, reads, peers } = this.outlets;
    if (ready.softState !== undefined) {
      this.#proposedIndex = 0;
      owner.roleChanged(ready.softState);
      // Do it later, because Raft is still processing its current step.
      this.#clock.setImmediate(() => this.#retryAdmission());
    }
    if (ready.readStates.length > 0) reads.readStates(ready.readStates);
    const outgoing: Message[] = [];
    for (const message of ready.messages) {
      if (message.to === APPEND_THREAD) this.#appends.add(message);
      else if (message.to === APPLY_THREAD) this.#applies.add(message);
      else outgoing.push(message);
    }
    if (outgoing.length > 0) peers.send(outgoing);
  }

  /** For the append queue: delivers what was to be sent once a write is durable. */
  respond(responses: readonly Message[]): void {
    if (this.#isStopped) return;
    const outgoing: Message[] = [];
    try {
      for (const response of responses) {
        if (response.to !== this.#node.id) outgoing.push(response);
        else this.#stepOwn(response);
      }
      this.#applies.written();
    } catch (error) {
      this.fail(error);
      return;
    }
    if (outgoing.length > 0) this.outlets.peers.send(outgoing);
    this.process();
  }

  #stepOwn(response: Message): void {
    try {
      this.#node.step(response);
    } catch (error) {
      // A leader may be removed while it writes its last entries.
      if (!(error instanceof PeerNotFoundError)) throw error;
    }
  }

  /** Stops the driver and tells the owner. */
  fail(error: unknown): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#cancelTicks?.();
    this.#logger.error('the member stops', { error: errorText(error) });
    this.outlets.owner.failed(asError(error));
  }
}
