import type { Clock } from '../../base/clock.js';
import { asError, errorText } from '../../base/errors.js';
import type { Logger } from '../../base/logger.js';
import { memoryLimitBytes } from '../../base/process-limits.js';
import {
  type AnyConfChange,
  APPEND_THREAD,
  APPLY_THREAD,
  type Entry,
  entriesSizeBytes,
  type HardState,
  isEmptySnapshot,
  LocalMessageError,
  type MemoryStorage,
  type Message,
  type NodeId,
  PeerNotFoundError,
  ProgressState,
  ProposalDroppedError,
  type RawNode,
  type ReadState,
  type Snapshot,
  type SoftState,
} from '../../raft/index.js';
import type { Backend } from '../../storage/backend/index.js';
import type { Wal } from '../../storage/wal/index.js';
import { HeldProposals } from './held-proposals.js';

/**
 * Limit of the time spent on applying entries per turn, so that other work, above all heartbeats, can run.
 */
const APPLY_SLICE_MS = 5;
/**
 * Further appends wait while this much is queued in the write-ahead log: a leader may send a follower with a
 * slow disk much more than the log's limit (128 MiB).
 */
const MAX_WAL_PENDING_BYTES = 64 * 1024 * 1024;
/** Entries that arrive while the state of a snapshot is loaded stay in memory. From this size on, further appends wait. */
const MAX_BYTES_WHILE_LOADING = memoryLimitBytes(256 * 1024 * 1024, 1 / 8);

export interface RaftDriverOptions {
  readonly tickMs: number;
}

/** Applies committed entries, one after the other. */
export interface EntryApplier {
  /**
   * Applies one entry; returns a promise if that takes several turns. If it throws or rejects, the member
   * stops.
   */
  apply(entry: Entry): Promise<void> | undefined;
  /** Abandons an entry that is being applied over several turns. */
  stop(): void;
}

/** The owner of the log and the state. */
export interface DriverOwner {
  /** Entries up to `index` are applied. */
  applied(index: number): void;
  /**
   * Replaces this member's state with the state of a snapshot. All earlier entries are applied, and no later
   * one is applied until the promise resolves. `persist` makes Raft's part of the snapshot durable; it must
   * have resolved before the old state is given up. From then on, this member tells others that it has the
   * snapshot, so the new state must survive a crash.
   */
  install(snapshot: Snapshot, persist: () => Promise<void>): Promise<void>;
  roleChanged(state: SoftState): void;
  /** The member must stop: its log could not be written, or its state may be wrong. */
  failed(error: Error): void;
}

/** The receivers of Raft's output. */
export interface DriverOutlets {
  readonly applier: EntryApplier;
  /** Sends messages to other members. */
  readonly peers: { send(messages: readonly Message[]): void };
  readonly reads: { readStates(states: readonly ReadState[]): void };
  readonly owner: DriverOwner;
}

export interface RaftDriverDependencies {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
  readonly wal: Wal;
  /** While the backend is full, no entries are applied. */
  readonly backend: Pick<Backend, 'isFull' | 'whenNotFull'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What waits until the state of a snapshot is loaded. */
interface Loading {
  /** Responses to Raft itself, in order. */
  readonly ownResponses: Message[];
  /** Size of the entries that were added to the log meanwhile. */
  entriesBytes: number;
}

/**
 * Runs a RawNode with asynchronous storage writes. It provides ticks and messages, writes entries to the log,
 * applies committed entries in slices, and passes on the other output. The node continues during an fsync, so
 * the next batch is collected meanwhile, and heartbeats never wait for the disk.
 */
export class RaftDriver {
  readonly #options: RaftDriverOptions;
  readonly #node: RawNode;
  readonly #storage: MemoryStorage;
  readonly #wal: Wal;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #backend: RaftDriverDependencies['backend'];
  readonly #held: HeldProposals;
  #outlets: DriverOutlets | undefined;
  /** Storage-apply messages in order. `#applyOffset` entries of the first one are already applied. */
  readonly #applyQueue: Message[] = [];
  #applyOffset = 0;
  #isApplyDeferred = false;
  /** Storage-append messages that wait for a snapshot or for the disk. */
  readonly #appendQueue: Message[] = [];
  #installing: Promise<void> | undefined;
  /** The index of the snapshot that is being installed. Stays set if that fails: the next start completes it. */
  #installingIndex: number | undefined;
  /** Set while the state of a snapshot is loaded, which is already in the log. */
  #loading: Loading | undefined;
  /** Set while an entry is being applied over several turns. */
  #applying: Promise<void> | undefined;
  /** Called when the apply queue is empty. */
  #whenApplied: (() => void) | undefined;
  #isProcessing = false;
  #cancelTicks: (() => void) | undefined;
  #leaderHeardMs = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(options: RaftDriverOptions, dependencies: RaftDriverDependencies) {
    this.#options = options;
    this.#node = dependencies.node;
    this.#storage = dependencies.storage;
    this.#wal = dependencies.wal;
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger.child('server/raft');
    this.#backend = dependencies.backend;
    this.#held = new HeldProposals(dependencies.clock);
  }

  /**
   * Sets the receivers of Raft's output, which are themselves built on the driver. Call it before {@link
   * start}.
   */
  attach(outlets: DriverOutlets): void {
    this.#outlets = outlets;
  }

  get #out(): DriverOutlets {
    if (this.#outlets === undefined)
      throw new Error('attach() must be called before the driver starts');
    return this.#outlets;
  }

  start(): void {
    this.#cancelTicks = this.#clock.setInterval(() => {
      this.#node.tick();
      this.#retryHeldProposals();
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
    await this.#applying;
    this.#whenApplied?.();
    await this.#installing;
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

  /** The last entry that was reported to Raft as applied. */
  get reportedIndex(): number {
    return this.#node.appliedIndex;
  }

  get lastIndex(): number {
    return this.#storage.lastIndex();
  }

  /** Whether Raft has accepted the snapshot at this index, and it is not installed yet. */
  awaitsSnapshot(index: number): boolean {
    if (index === this.#installingIndex) return true;
    return this.#appendQueue.some((message) => snapshotOf(message)?.metadata.index === index);
  }

  /** Proposes entries as one batch. Throws ProposalDroppedError if they are certainly not accepted. */
  propose(batch: readonly Uint8Array[]): void {
    this.#node.propose(batch);
    this.process();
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
      this.#node.step(message);
    } catch (error) {
      if (error instanceof ProposalDroppedError) {
        this.#held.add(message, error);
        return;
      }
      // Late or wrong messages from another member are harmless and can be ignored.
      const isExpected = error instanceof PeerNotFoundError || error instanceof LocalMessageError;
      if (!isExpected) this.#fail(error);
    }
  }

  /**
   * Retries proposals of other members that were dropped. Now this member may accept them or forward them to
   * the next leader.
   */
  #retryHeldProposals(): void {
    if (this.#isStopped || this.#held.isEmpty) return;
    this.#guarded(() => this.#held.retry((message) => this.#node.step(message)));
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

  /** Asks for a leadership transfer to another member. */
  transferLeader(transferee: NodeId): void {
    this.#node.transferLeader(transferee);
    this.process();
  }

  /** The index up to which a member has the leader's log; undefined if Raft does not know the member. */
  matchIndex(id: NodeId): number | undefined {
    return this.#node.status().progress.get(id)?.match;
  }

  /** Whether this member is the whole configuration, and needs nobody to elect it. */
  get isAlone(): boolean {
    const { id, configuration } = this.#node.status();
    const { voters, learners } = configuration;
    const others = [...voters.outgoing, ...learners];
    return voters.incoming.length === 1 && voters.incoming[0] === id && others.length === 0;
  }

  /**
   * Whether a member receives the leader's new entries as they come. It does not while it needs a snapshot, or while it
   * is not known what it has.
   */
  isReplicating(id: NodeId): boolean {
    return this.#node.status().progress.get(id)?.state === ProgressState.replicate;
  }

  /** Gives up the leadership without a successor. */
  stepDown(): void {
    this.#node.stepDown();
    this.process();
  }

  /** Sets whether this member may campaign in elections. */
  allowCampaigns(mayCampaign: boolean): void {
    this.#node.allowCampaigns(mayCampaign);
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

  /** Processes all pending output of the node. */
  process(): void {
    if (this.#isProcessing || this.#isStopped) return;
    this.#isProcessing = true;
    try {
      while (!this.#isStopped && this.#node.hasReady()) this.#handleReady();
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#isProcessing = false;
    }
  }

  #handleReady(): void {
    const ready = this.#node.ready();
    const { owner, reads, peers } = this.#out;
    if (ready.softState !== undefined) {
      owner.roleChanged(ready.softState);
      // Do it later, because Raft is still processing its current step.
      this.#clock.setImmediate(() => this.#retryHeldProposals());
    }
    if (ready.readStates.length > 0) reads.readStates(ready.readStates);
    const outgoing: Message[] = [];
    for (const message of ready.messages) {
      if (message.to === APPEND_THREAD) this.#append(message);
      else if (message.to === APPLY_THREAD) this.#queueApply(message);
      else outgoing.push(message);
    }
    if (outgoing.length > 0) peers.send(outgoing);
  }

  /** Writes appends in order. */
  #append(message: Message): void {
    this.#appendQueue.push(message);
    this.#pumpAppends();
  }

  #pumpAppends(): void {
    while (!this.#isStopped) {
      const message = this.#appendQueue[0];
      if (message === undefined || this.#mustWait(message)) return;
      this.#appendQueue.shift();
      const snapshot = snapshotOf(message);
      if (snapshot === undefined) this.#write(message);
      else this.#startInstall(message, snapshot);
    }
  }

  /** Appends wait while the log's queue is full, and until a snapshot before them is in the log. */
  #mustWait(message: Message): boolean {
    if (this.#wal.pendingBytes > MAX_WAL_PENDING_BYTES) return true;
    if (this.#installing === undefined) return false;
    const entriesBytes = this.#loading?.entriesBytes ?? Number.POSITIVE_INFINITY;
    return entriesBytes > MAX_BYTES_WHILE_LOADING || snapshotOf(message) !== undefined;
  }

  #write(message: Message): void {
    const { entries } = message;
    const hardState = hardStateOf(message);
    if (hardState !== undefined) this.#storage.setHardState(hardState);
    // Readers of the storage see the entries before they are durable. Raft treats them as stable only after
    // it gets the responses below.
    this.#storage.append(entries);
    if (this.#loading !== undefined) this.#loading.entriesBytes += entriesSizeBytes(entries);
    this.#wal.append(hardState, entries, (error) => {
      if (error !== null) {
        this.#fail(error);
        return;
      }
      this.#respond(message.responses);
      this.#pumpAppends();
    });
  }

  #startInstall(message: Message, snapshot: Snapshot): void {
    this.#installingIndex = snapshot.metadata.index;
    this.#installing = this.#install(message, snapshot)
      .catch((error: unknown) => this.#fail(error))
      .then(() => {
        this.#installing = undefined;
        this.#pumpAppends();
      });
  }

  /**
   * Replaces the log and the state with those of a snapshot. Entries in the same message follow the snapshot.
   *
   * 1. The snapshot becomes durable. After a crash, the next start has it, and everything after it in the log.
   * 2. The log starts at the snapshot, and the leader is told so. Loading the state may take minutes. Meanwhile, this
   *    member writes entries, acknowledges them and votes, otherwise a quorum might be missing.
   * 3. When the state is loaded, Raft gets the responses to itself. Until then, the snapshot is unstable for Raft: it
   *    returns no entries to apply, and does not campaign.
   */
  async #install(message: Message, snapshot: Snapshot): Promise<void> {
    await this.#allApplied();
    if (this.#isStopped) return;
    const loading: Loading = { ownResponses: [], entriesBytes: 0 };
    await this.#out.owner.install(snapshot, async () => {
      await this.#persistSnapshot(message, snapshot);
      this.#loading = loading;
      this.#replaceLog(message, snapshot);
    });
    this.#installingIndex = undefined;
    this.#loading = undefined;
    this.#respond(loading.ownResponses);
  }

  #replaceLog(message: Message, snapshot: Snapshot): void {
    this.#storage.applySnapshot(snapshot);
    this.#storage.append(message.entries);
    const hardState = hardStateOf(message);
    if (hardState !== undefined) this.#storage.setHardState(hardState);
    this.#respond(message.responses);
    this.#pumpAppends();
  }

  #persistSnapshot(message: Message, { metadata }: Snapshot): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (error: Error | null): void => {
        if (error === null) resolve();
        else reject(error);
      };
      // At the next start, the snapshot record is valid only if the stored commit index has reached it. The
      // commit index is written after the record. Later entries without a valid record would leave a gap in
      // the log.
      this.#wal.saveSnapshot(metadata, () => {});
      this.#wal.append(hardStateOf(message), [], () => {});
      this.#wal.append(undefined, message.entries, () => {});
      this.#wal.sync(settle);
    });
  }

  #allApplied(): Promise<void> {
    if (this.#applyQueue.length === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#whenApplied = resolve;
    });
  }

  #respond(responses: readonly Message[]): void {
    if (this.#isStopped) return;
    const outgoing: Message[] = [];
    try {
      for (const response of responses) {
        if (response.to !== this.#node.id) outgoing.push(response);
        else if (this.#loading === undefined) this.#stepOwn(response);
        else this.#loading.ownResponses.push(response);
      }
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (outgoing.length > 0) this.#out.peers.send(outgoing);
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

  #queueApply(message: Message): void {
    this.#applyQueue.push(message);
    if (!this.#isApplyDeferred) this.#applySlice();
  }

  /** Continues applying in a later turn, or when the backend has room. */
  #deferApply(until: Promise<void> | undefined): void {
    this.#isApplyDeferred = true;
    const resume = (): void => {
      if (!this.#isStopped) this.#guarded(() => this.#applySlice());
      this.process();
    };
    if (until === undefined) this.#clock.setImmediate(resume);
    else until.then(resume, (error: unknown) => this.#fail(error));
  }

  /** Applies entries for a few milliseconds. */
  #applySlice(): void {
    this.#isApplyDeferred = false;
    const deadlineMs = this.#clock.nowMs() + APPLY_SLICE_MS;
    for (let message = this.#applyQueue[0]; message !== undefined; message = this.#applyQueue[0]) {
      if (!this.#applyEntries(message, deadlineMs)) return;
      this.#applyQueue.shift();
      this.#applyOffset = 0;
      const last = message.entries[message.entries.length - 1];
      for (const response of message.responses) this.#node.step(response);
      if (last !== undefined) this.#out.owner.applied(last.index);
      // A client that puts one large value after the other has a message for each of them.
      if (this.#backend.isFull) {
        this.#deferApply(this.#backend.whenNotFull());
        return;
      }
    }
    this.#whenApplied?.();
    this.#whenApplied = undefined;
  }

  /** Returns true if all entries of the message are applied; otherwise the rest is deferred. */
  #applyEntries({ entries }: Message, deadlineMs: number): boolean {
    const { applier, owner } = this.#out;
    while (this.#applyOffset < entries.length) {
      const entry = entries[this.#applyOffset];
      if (entry === undefined) break;
      const applying = applier.apply(entry);
      this.#applyOffset++;
      if (applying !== undefined) {
        this.#waitFor(applying, entry);
        return false;
      }
      const isMore = this.#applyOffset < entries.length;
      const room = this.#backend.isFull ? this.#backend.whenNotFull() : undefined;
      // Check the clock only for every 32nd entry, because that costs more than applying a small one.
      const isLate = (this.#applyOffset & 31) === 0 && this.#clock.nowMs() > deadlineMs;
      if (isMore && (isLate || room !== undefined)) {
        owner.applied(entry.index);
        this.#deferApply(room);
        return false;
      }
    }
    return true;
  }

  /** Ticks, messages and writes to the log continue while an entry is applied over several turns. */
  #waitFor(applying: Promise<void>, { index }: Entry): void {
    const applied = applying.then(() => {
      if (!this.#isStopped) this.#guarded(() => this.#out.owner.applied(index));
    });
    this.#deferApply(applied);
    this.#applying = applied.then(
      () => {},
      () => {},
    );
  }

  #guarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#cancelTicks?.();
    this.#logger.error('the member stops', { error: errorText(error) });
    this.#out.owner.failed(asError(error));
  }
}

/** The snapshot in a storage message, if there is one. */
function snapshotOf({ snapshot }: Message): Snapshot | undefined {
  return snapshot === undefined || isEmptySnapshot(snapshot) ? undefined : snapshot;
}

/** The hard state that a storage message asks to write; undefined if it has not changed. */
function hardStateOf({ term, vote, commit }: Message): HardState | undefined {
  return term !== 0 || vote !== 0n || commit !== 0 ? { term, vote, commit } : undefined;
}
