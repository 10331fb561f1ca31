import { WatchMessage } from '../../../api/watch/watch-message.js';
import { type ResponseHeader, WatchResponse } from '../../../proto/generated/etcdserverpb.js';
import type { Init } from '../../../proto/wire.js';
import type { Message } from '../../../transport/index.js';
import type { EventBatch } from './event-batch.js';

/** The source of a watch's events. */
export interface EventSource {
  /** The header of the last response; undefined until a member has accepted the watch. */
  readonly header: ResponseHeader | undefined;
  /** Sends a client the events that it has missed, as fast as it reads. */
  catchUp(watch: ClientWatch): void;
  remove(watch: ClientWatch): void;
  /** Call it when a client has stopped reading or reads again. */
  adjustFlow(): void;
  /** Requests the member's progress; the response goes to `ClientStream.progressed`. */
  requestProgress(): void;
}

/** The stream that carries the responses to a client's watches. */
export interface ClientStream {
  /** The client has not read the earlier output, so only responses to its requests may be written. */
  readonly isBlocked: boolean;
  write(message: Message): void;
  /** Ends the stream with all its watches. */
  fail(error: unknown): void;
  /** The client has been told that the watch was created. */
  watchCreated(watch: ClientWatch): void;
  /** A watch has ended or was refused. */
  ended(watch: ClientWatch): void;
  /** A watch has changed its source of events. `from` may never answer a pending progress request. */
  moved(from: EventSource, to: EventSource): void;
  /** A member has answered a progress request. */
  progressed(source: EventSource, header: ResponseHeader): void;
}

export interface ClientWatchOptions {
  readonly id: bigint;
  readonly startRevision: number;
  readonly progressNotify: boolean;
}

/** The reason why a member has ended or refused a watch. */
export type Refusal = Pick<WatchResponse, 'compactRevision' | 'cancelReason'>;

/** One watch of a client. */
export class ClientWatch {
  readonly stream: ClientStream;
  readonly id: bigint;
  readonly #idField: Buffer;
  readonly #wantsProgress: boolean;
  /** The client has received all events up to this revision; undefined: it wants events from now on. */
  position: number | undefined;
  source: EventSource | undefined = undefined;
  /** 0: from now on. */
  readonly startRevision: number;
  #isCreated = false;
  /**
   * The revision in the last answer to the client's progress requests. It does not change `position`: etcd
   * before 3.4.25 and 3.5.8 may send events after an answer that includes them.
   */
  #toldRevision = 0;

  constructor({ id, startRevision, progressNotify }: ClientWatchOptions, stream: ClientStream) {
    this.id = id;
    this.stream = stream;
    this.startRevision = startRevision;
    this.#idField = WatchResponse.encode({ watchId: id });
    this.#wantsProgress = progressNotify;
    this.position = startRevision === 0 ? undefined : startRevision - 1;
  }

  /** Whether a member has accepted the watch, and the client has been told so. */
  get isCreated(): boolean {
    return this.#isCreated;
  }

  reportCreated(header: ResponseHeader | undefined): void {
    if (this.#isCreated) return;
    this.#isCreated = true;
    this.position ??= header?.revision ?? 0;
    this.#respond({ header, watchId: this.id, created: true });
    this.stream.watchCreated(this);
  }

  /** Sends those events of a batch that the client does not have yet. */
  send(batch: EventBatch): void {
    const position = this.position ?? 0;
    if (batch.lastRevision <= position) return;
    this.position = batch.lastRevision;
    this.stream.write(new WatchMessage(batch.header, this.#idField, batch.after(position)));
  }

  /** Reports that there are no events up to the revision of the header. */
  progress(header: ResponseHeader): void {
    const { revision } = header;
    if (this.position === undefined || revision < this.position) return;
    this.position = revision;
    if (this.#wantsProgress) this.#respond({ header, watchId: this.id });
  }

  /** The client has been told, in answer to a request, that it has all events up to this revision. */
  progressTold(revision: number): void {
    this.#toldRevision = revision;
  }

  /** Answers a progress request for this watch alone. */
  tellProgress(header: ResponseHeader): void {
    // The member may have answered before it sent the latest events.
    const revision = Math.max(header.revision, this.position ?? 0);
    this.progressTold(revision);
    this.#respond({ header: { ...header, revision }, watchId: this.id });
  }

  /**
   * Older revisions than this one are compacted. Returns whether the client needs none of them; then the watch
   * continues after the last revision that the client knows of.
   */
  skipCompacted(compactRevision: number): boolean {
    const position = Math.max(this.position ?? 0, this.#toldRevision);
    if (position + 1 < compactRevision) return false;
    this.position = position;
    return true;
  }

  refuse(header: ResponseHeader | undefined, refusal: Refusal): void {
    const { compactRevision, cancelReason } = refusal;
    const start = this.#isCreated ? { watchId: this.id } : { watchId: -1n, created: true };
    this.#respond({ header, ...start, canceled: true, compactRevision, cancelReason });
    this.stream.ended(this);
  }

  #respond(response: Init<WatchResponse>): void {
    this.stream.write(WatchResponse.encode(response));
  }
}
