import { checks, invariant } from '../../base/invariant.js';
import { knob } from '../../base/knob.js';
import {
  type Entry,
  type HardState,
  isEmptySnapshot,
  type MemoryStorage,
  type Message,
  NO_LIMIT,
  NO_NODE,
  type NodeId,
  type Snapshot,
} from '../../raft/index.js';
import { promised } from '../../storage/disk.js';
import type { Wal } from '../../storage/wal/index.js';
import type { ApplyQueue } from './apply-queue.js';
import type { DurableLog } from './durable-log.js';
import type { UnappliedBytes } from './unapplied-bytes.js';

/** Further writes wait while this much is queued in the WAL, which fails at 128 MiB. */
const MAX_WAL_PENDING_BYTES = knob(
  'append-queue.MAX_WAL_PENDING_BYTES',
  64 * 1024 * 1024,
  [0, 200, 4000],
);

export interface AppendQueueOptions {
  readonly memberId: NodeId;
}

export interface SnapshotOwner {
  /**
   * Replaces this member's state with the state of a snapshot. All earlier entries are applied, and no later
   * one is applied until the promise resolves. `persist` makes Raft's part of the snapshot durable; it must
   * have resolved before the old state is given up. From then on, this member tells others that it has the
   * snapshot, so the new state must survive a crash.
   */
  install(snapshot: Snapshot, persist: () => Promise<void>): Promise<void>;
}

/** The driver, as the queue sees it. */
export interface AppendDriver {
  readonly outlets: { readonly owner: SnapshotOwner };
  readonly isStopped: boolean;
  /** Delivers what Raft wanted to be sent once a write is durable. */
  respond(responses: readonly Message[]): void;
  process(): void;
  fail(error: unknown): void;
}

export interface AppendQueueDependencies {
  readonly driver: AppendDriver;
  readonly storage: MemoryStorage;
  readonly wal: Wal;
  readonly applies: Pick<ApplyQueue, 'whenEmpty' | 'skipTo' | 'index'>;
  readonly unapplied: UnappliedBytes;
  readonly durable: DurableLog;
}

/** What waits until the state of a snapshot is loaded. */
interface Loading {
  /** Responses to Raft itself, in order. */
  readonly ownResponses: Message[];
}

/** Makes Raft's entries, votes and snapshots durable, in order, and only then delivers the responses. */
export class AppendQueue {
  readonly #memberId: NodeId;
  readonly #driver: AppendDriver;
  readonly #storage: MemoryStorage;
  readonly #wal: Wal;
  readonly #applies: AppendQueueDependencies['applies'];
  /** Storage-append messages that wait for a snapshot or for the disk. */
  readonly #messages: Message[] = [];
  readonly #unapplied: UnappliedBytes;
  readonly #durable: DurableLog;
  /** Appends that the WAL has not confirmed yet. */
  #writingCount = 0;
  /** The last term whose vote was given to the WAL, and the last whose vote is durable. */
  readonly #voteTerms = { written: 0, durable: 0 };
  /** Responses of the appends that the last sync has made durable. */
  #due: Message[] = [];
  #installing: Promise<void> | undefined;
  /** The index of that snapshot. Stays set after a failure: the next start completes it. */
  #installingIndex: number | undefined;
  /** Set while the state of a snapshot is loaded, which is already in the log. */
  #loading: Loading | undefined;

  constructor(
    options: AppendQueueOptions,
    { driver, storage, wal, applies, unapplied, durable }: AppendQueueDependencies,
  ) {
    this.#memberId = options.memberId;
    this.#unapplied = unapplied;
    this.#driver = driver;
    this.#storage = storage;
    this.#wal = wal;
    this.#applies = applies;
    this.#durable = durable;
    const end = storage.lastIndex() + 1;
    if (applies.index + 1 < end)
      this.#unapplied.add(storage.entries(applies.index + 1, end, NO_LIMIT) ?? []);
  }

  add(message: Message): void {
    const last = message.entries.at(-1)?.index ?? snapshotOf(message)?.metadata.index;
    if (last !== undefined) this.#durable.begin(last + 1 - message.entries.length, last);
    this.#messages.push(message);
    this.#pump();
  }

  /** Whether the WAL and the storage have been given all entries. */
  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  get isWritingVote(): boolean {
    return this.#voteTerms.durable < this.#voteTerms.written;
  }

  /** Whether a further write would have to wait. */
  get isBlocked(): boolean {
    return !this.isEmpty || this.#isWalBusy;
  }

  /** Whether Raft has accepted the snapshot at this index, and it is not installed yet. */
  awaitsSnapshot(index: number): boolean {
    if (index === this.#installingIndex) return true;
    return this.#messages.some((message) => snapshotOf(message)?.metadata.index === index);
  }

  /** Resolves when no snapshot is being installed. The driver has stopped before. */
  async stop(): Promise<void> {
    await this.#installing;
  }

  #pump(): void {
    while (!this.#driver.isStopped) {
      const message = this.#messages[0];
      if (message === undefined || this.#mustWait(message)) return;
      this.#messages.shift();
      const snapshot = snapshotOf(message);
      if (snapshot === undefined) this.#write(message);
      else this.#startInstall(message, snapshot);
    }
  }

  /** Its queue is full, or a snapshot has to be written first. */
  get #isWalBusy(): boolean {
    // Wait only while an append is being written, because only its end starts the next one. Writes that need no sync
    // leave the WAL's queue without a callback.
    if (this.#writingCount > 0 && this.#wal.pendingBytes > MAX_WAL_PENDING_BYTES.value) return true;
    return this.#installing !== undefined && this.#loading === undefined;
  }

  #mustWait(message: Message): boolean {
    return this.#isWalBusy || (this.#installing !== undefined && snapshotOf(message) !== undefined);
  }

  #write(message: Message): void {
    const { entries } = message;
    if (checks.areCostlyOn) checkSequence(entries);
    const hardState = hardStateOf(message);
    if (hardState !== undefined) this.#storage.setHardState(hardState);
    // Readers of the storage see the entries before they are durable. Raft treats them as stable only after
    // it gets the responses below.
    this.#storage.append(entries);
    this.#unapplied.add(entries);
    this.#writingCount++;
    const voteTerm = message.vote === NO_NODE ? this.#voteTerms.written : message.term;
    this.#voteTerms.written = voteTerm;
    this.#wal.append(hardState, entries, (error) => {
      if (error !== null) {
        this.#driver.fail(error);
        this.#durable.fail(error);
        return;
      }
      if (entries.length > 0) this.#durable.end();
      this.#voteTerms.durable = voteTerm;
      this.#written(message.responses);
      this.#pump();
    });
  }

  /**
   * One sync ends many appends. Their responses go out together, or each would cost a write to a socket, and the
   * leader a commit of its own.
   */
  #written(responses: readonly Message[]): void {
    const isFirst = this.#due.length === 0 && responses.length > 0;
    for (const response of responses) this.#due.push(response);
    if (--this.#writingCount === 0) this.#respondDue();
    else if (isFirst) queueMicrotask(() => this.#respondDue());
  }

  #respondDue(): void {
    const due = this.#due;
    if (due.length === 0) return;
    this.#due = [];
    this.#respond(due);
  }

  #startInstall(message: Message, snapshot: Snapshot): void {
    this.#installingIndex = snapshot.metadata.index;
    this.#installing = this.#install(message, snapshot)
      .catch((error: unknown) => this.#driver.fail(error))
      .then(() => {
        this.#installing = undefined;
        this.#pump();
        this.#driver.process();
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
    await this.#applies.whenEmpty();
    if (this.#driver.isStopped) return;
    const loading: Loading = { ownResponses: [] };
    await this.#driver.outlets.owner.install(snapshot, async () => {
      await this.#persistSnapshot(message, snapshot);
      this.#loading = loading;
      this.#replaceLog(message, snapshot);
    });
    this.#installingIndex = undefined;
    this.#loading = undefined;
    this.#respond(loading.ownResponses);
  }

  #replaceLog(message: Message, snapshot: Snapshot): void {
    const { index } = snapshot.metadata;
    this.#applies.skipTo(index);
    this.#durable.end();
    this.#storage.applySnapshot(snapshot);
    this.#storage.append(message.entries);
    this.#unapplied.clear();
    this.#unapplied.add(message.entries);
    const hardState = hardStateOf(message);
    if (hardState !== undefined) this.#storage.setHardState(hardState);
    this.#respond(message.responses);
    this.#pump();
  }

  #persistSnapshot(message: Message, { metadata }: Snapshot): Promise<void> {
    return promised((done) => {
      // At the next start, the snapshot record is valid only if the stored commit index has reached it. The
      // commit index is written after the record. Later entries without a valid record would leave a gap in
      // the log.
      this.#wal.saveSnapshot(metadata, () => {});
      this.#wal.append(hardStateOf(message), [], () => {});
      this.#wal.append(undefined, message.entries, () => {});
      this.#wal.sync(done);
    });
  }

  #respond(responses: readonly Message[]): void {
    if (this.#loading === undefined) {
      this.#driver.respond(responses);
      return;
    }
    this.#loading.ownResponses.push(...responses.filter(({ to }) => to === this.#memberId));
    this.#driver.respond(responses.filter(({ to }) => to !== this.#memberId));
  }
}

function checkSequence(entries: readonly Entry[]): void {
  let previous: Entry | undefined;
  for (const entry of entries) {
    const { index, term } = previous ?? { index: entry.index - 1, term: 0 };
    invariant(entry.index === index + 1, 'the log has no gaps', entry.index, index);
    invariant(entry.term >= term, 'terms rise along the log', entry.term, term);
    previous = entry;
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
