import type { Clock } from '../base/clock.js';
import { ownCopy } from '../base/free-buffer.js';
import { knob } from '../base/knob.js';
import { memoryLimitBytes } from '../base/process-limits.js';
import { Semaphore } from '../base/semaphore.js';
import { Bucket } from '../storage/backend/index.js';
import type { KeySpace } from './key-space.js';
import type { StoredRecord } from './record-list.js';
import { encodeRevisionKey } from './revision-key.js';
import type { RecordStore, RecordView } from './types.js';

/** A view keeps LevelDB's two memtables of its moment in memory. */
const VIEW_BYTES = 16 << 20;
/** If lists need more views, the compaction waits until one is closed. */
export const MAX_LIST_VIEWS = knob(
  'list-views.MAX_LIST_VIEWS',
  Math.floor(memoryLimitBytes(8 * VIEW_BYTES, 1 / 8) / VIEW_BYTES),
  [1],
);
/** A view keeps replaced table files on disk, so a slow client must not have it for long. */
export const VIEW_LIFETIME_MS = 10 * 60_000;

export interface ListViewsDependencies {
  readonly space: KeySpace;
  readonly store: Pick<RecordStore, 'view'>;
  readonly clock: Clock;
}

/** Views of the record store, in which lists that are being sent find the records that a compaction has removed. */
export class ListViews {
  readonly #dependencies: ListViewsDependencies;
  readonly #places = new Semaphore(MAX_LIST_VIEWS.value);
  readonly #open = new Set<ListView>();

  constructor(dependencies: ListViewsDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * A view for a list that was made at `revision` and is still pinned; undefined if the store has no views. The caller
   * must leave it.
   */
  join(revision: number): ListView | undefined {
    const { space, store } = this.#dependencies;
    if (store.view === undefined) return undefined;
    let view = [...this.#open].at(-1);
    if (view === undefined || view.epoch !== space.epoch || view.revision < revision) {
      view = this.#create(store.view.bind(store));
    }
    view.join();
    return view;
  }

  close(): void {
    for (const view of this.#open) view.close();
  }

  #create(open: () => Promise<RecordView>): ListView {
    const opened = this.#places.take().then(open);
    const view = new ListView(opened, this.#dependencies, (closed) => {
      this.#open.delete(view);
      void closed.then(() => this.#places.release());
    });
    this.#open.add(view);
    return view;
  }
}

/** One view, which the lists of a compaction share. */
export class ListView {
  readonly opened: Promise<RecordView>;
  readonly epoch: number;
  /** It has the records up to this revision. */
  readonly revision: number;
  readonly #clock: Clock;
  readonly #onClose: (closed: Promise<void>) => void;
  #lists = 0;
  #cancelExpiry: (() => void) | undefined;
  #isClosed = false;
  /** Settles when the last read has ended; never rejects. */
  #reading: Promise<unknown> = Promise.resolve();

  constructor(
    opened: Promise<RecordView>,
    { space, clock }: ListViewsDependencies,
    onClose: (closed: Promise<void>) => void,
  ) {
    this.opened = opened;
    this.epoch = space.epoch;
    this.revision = space.revision;
    this.#clock = clock;
    this.#onClose = onClose;
  }

  join(): void {
    this.#lists++;
    this.#cancelExpiry?.();
    this.#cancelExpiry = this.#clock.setTimeout(() => this.close(), VIEW_LIFETIME_MS);
  }

  leave(): void {
    if (--this.#lists === 0) this.close();
  }

  /** A copy of a record. Rejects if the view is closed. */
  get({ main, code }: StoredRecord): Promise<Buffer | undefined> {
    const read = this.#reading.then(async () => {
      if (this.#isClosed)
        throw new Error('mvcc: the revision was compacted while the response was sent');
      const record = await (await this.opened).get(Bucket.key, encodeRevisionKey(main, code));
      return record && ownCopy(record);
    });
    this.#reading = read.then(
      () => {},
      () => {},
    );
    return read;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelExpiry?.();
    const closed = this.#reading.then(async () => (await this.opened).close());
    // A store that cannot open or close a view has failed, and reports that itself.
    this.#onClose(closed.catch(() => {}));
  }
}
