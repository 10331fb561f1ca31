import { WatchResponse } from '../../../proto/generated/etcdserverpb.js';
import type { Event } from '../../../proto/generated/mvccpb.js';

/** The position of a revision's first event in the encoded batch. */
interface Mark {
  readonly revision: number;
  readonly offset: number;
}

const NOTHING = Buffer.alloc(0);
/** Memory that a batch takes in addition to its bytes, mainly for its buffers. */
const BATCH_BYTES = 600;

/**
 * The events of one or more revisions for a watch. They are encoded once for all clients that watch the same
 * keys.
 */
export class EventBatch {
  /** The encoded field `header` of the response that contained the events. */
  readonly header: Buffer;
  readonly lastRevision: number;
  readonly #marks: readonly Mark[];
  readonly #block: Buffer;

  /** `events` must contain complete revisions in order, and at least one event. */
  constructor(header: Buffer, events: readonly Event[]) {
    const marks: Mark[] = [];
    const parts: Buffer[] = [];
    let offset = 0;
    for (let from = 0; from < events.length;) {
      const revision = revisionOf(events[from]);
      let to = from + 1;
      while (to < events.length && revisionOf(events[to]) === revision) to++;
      const part = WatchResponse.encode({ events: events.slice(from, to) });
      marks.push({ revision, offset });
      parts.push(part);
      offset += part.length;
      from = to;
    }
    this.header = header;
    this.lastRevision = marks.at(-1)?.revision ?? 0;
    this.#marks = marks;
    this.#block = parts.length === 1 ? (parts[0] ?? NOTHING) : Buffer.concat(parts);
  }

  get sizeBytes(): number {
    return BATCH_BYTES + this.header.length + this.#block.length;
  }

  /** The encoded events of all revisions after this one. */
  after(revision: number): Buffer {
    const mark = this.#marks.find((one) => one.revision > revision);
    if (mark === undefined) return NOTHING;
    return mark.offset === 0 ? this.#block : this.#block.subarray(mark.offset);
  }
}

/**
 * Joins responses that a member has sent in fragments. The events of one revision are kept together;
 * different revisions need not wait for each other.
 */
export class FragmentJoiner {
  #held: Event[] = [];

  /** Returns the complete events. `isFragment` means that more events of the last revision may follow. */
  take(events: Event[], isFragment: boolean): Event[] {
    const all = this.#held.length === 0 ? events : [...this.#held, ...events];
    if (!isFragment) {
      this.#held = [];
      return all;
    }
    const last = revisionOf(all.at(-1));
    const complete = all.findIndex((event) => revisionOf(event) === last);
    this.#held = all.slice(complete);
    return all.slice(0, complete);
  }
}

const revisionOf = (event: Event | undefined): number => event?.kv?.modRevision ?? 0;
