import type { ServerResponse } from 'node:http';
import { onSharedGrid } from '../base/shared-intervals.js';
import { formatNodeId, type Message, MessageType, type NodeId } from '../raft/index.js';
import type { PeerContext } from './context.js';
import type { Feedback } from './link-heartbeat.js';
import type { OutgoingSnapshot } from './options.js';
import { type PeerCounters, PeerStatus } from './peer-status.js';
import { type PeerUrl, UrlPicker } from './peer-url.js';
import { Pipeline } from './pipeline.js';
import { type ClockOffset, Prober } from './prober.js';
import { RequestScope } from './request-scope.js';
import { SnapshotSender } from './snapshot-sender.js';
import { StreamKind } from './stream-codec.js';
import { type StreamListener, StreamReader } from './stream-reader.js';
import { StreamWriter } from './stream-writer.js';

/**
 * All connections to and from one other member.
 *
 * A writer cannot tell a dead stream from a slow one. Its reader can: it hangs up when no byte arrives, and dials
 * again. If the writer sees neither the hang-up nor the dial, it learns of them from the reader's {@link Feedback}, and
 * messages bypass the stream until the member reads it again. For a member that sends no feedback,
 * {@link Prober.isOneWay} decides.
 */
export class Peer implements StreamListener {
  readonly #id: NodeId;
  readonly #context: PeerContext;
  readonly #status: PeerStatus;
  readonly #picker: UrlPicker;
  readonly #scope: RequestScope;
  readonly #writers: Record<StreamKind, StreamWriter>;
  readonly #readers: Record<StreamKind, StreamReader>;
  readonly #pipeline: Pipeline;
  readonly #snapshots: SnapshotSender;
  readonly #prober: Prober;
  /**
   * The member's latest feedback. It counts only while the stream that carried it is open, since nothing else would
   * update it.
   */
  #feedback: Feedback | undefined;
  #address: string | undefined;

  constructor(id: NodeId, urls: readonly PeerUrl[], context: PeerContext) {
    this.#id = id;
    this.#context = context;
    const status = new PeerStatus(id, context);
    const picker = new UrlPicker(urls);
    const scope = new RequestScope(context);
    const dependencies = { context, status, picker, scope, listener: this };
    this.#status = status;
    this.#picker = picker;
    this.#scope = scope;
    this.#writers = {
      [StreamKind.message]: new StreamWriter(StreamKind.message, id, status, context),
      [StreamKind.append]: new StreamWriter(StreamKind.append, id, status, context),
    };
    this.#readers = {
      [StreamKind.append]: new StreamReader(StreamKind.append, id, dependencies),
      [StreamKind.message]: new StreamReader(StreamKind.message, id, dependencies),
    };
    this.#pipeline = new Pipeline(id, dependencies);
    this.#snapshots = new SnapshotSender(id, dependencies);
    this.#prober = new Prober(id, dependencies);
  }

  /** Since when the member has been reachable, on the monotonic clock; undefined if it is not. */
  get activeSinceMs(): number | undefined {
    return this.#status.activeSinceMs;
  }

  get lastFailure(): string | undefined {
    return this.#status.lastFailure;
  }

  /** The address from which the member last opened a stream. */
  get address(): string | undefined {
    return this.#address;
  }

  /** Whether the member has connected to this one, and reads from it. */
  get isAttached(): boolean {
    return this.#writers[StreamKind.message].isAttached;
  }

  get counters(): Readonly<PeerCounters> {
    return this.#status.counters;
  }

  get partialBytes(): number {
    return this.#status.partialBytes;
  }

  /** The smoothed round-trip time; undefined before the first successful probe. */
  get roundTripMs(): number | undefined {
    return this.#prober.roundTripMs;
  }

  get clockOffset(): ClockOffset | undefined {
    return this.#prober.clockOffset;
  }

  start(): void {
    for (const reader of Object.values(this.#readers)) reader.start();
    this.#prober.start();
    this.#scope.setInterval(
      () => {
        for (const writer of Object.values(this.#writers)) writer.keepAlive();
      },
      onSharedGrid(this.#context.settings.ioTimeoutMs / 3),
    );
  }

  /** Sets the member's URLs. */
  update(urls: readonly PeerUrl[]): void {
    this.#picker.update(urls);
  }

  /**
   * Queues a message for its stream. If there is no stream yet, posts it instead. If the queue is full, drops
   * it.
   */
  send(message: Message): void {
    const append = this.#writers[StreamKind.append];
    const general = this.#writers[StreamKind.message];
    let isAccepted: boolean;
    let channel: string;
    if (message.type === MessageType.append && append.isAttached) {
      channel = 'streamMsgAppV2';
      isAccepted = append.enqueue(message);
    } else if (general.isAttached) {
      channel = 'streamMsg';
      isAccepted = general.enqueue(message);
    } else {
      channel = 'pipeline';
      isAccepted = this.#pipeline.enqueue(message);
    }
    if (!isAccepted) dropped(message, this.#id, channel, this.#status, this.#context);
  }

  /** Writes the messages that {@link send} has queued for the streams. */
  flush(): void {
    this.#writers.msgapp.flush();
    this.#writers.message.flush();
  }

  /** Call it when a request arrives that is, or may be, from this member. */
  reachedUs(): void {
    this.#prober.reachedUs();
  }

  /** The member has answered a heartbeat. If that went over the stream, the stream works. */
  heartbeatAnswered(): void {
    if (this.#feedback === undefined && this.isAttached) this.#prober.reachedUs();
  }

  readerChanged(kind: StreamKind): void {
    if (kind === StreamKind.message) this.#feedback = undefined;
    this.chooseStreams();
    this.sendFeedback();
  }

  feedbackArrived(feedback: Feedback): void {
    this.#feedback = feedback;
    this.chooseStreams();
    this.#scope.expectAnswer(feedback.endedRequest, this.#context.settings.ioTimeoutMs);
  }

  /** Tells each writer whether the member reads its stream. */
  chooseStreams(): void {
    for (const kind of Object.values(StreamKind)) {
      const isUnread = this.#feedback?.unread.includes(kind) ?? this.#prober.isOneWay;
      this.#writers[kind].setRead(!isUnread);
    }
  }

  /** `endedRequest` is the number of the member's request that has just ended here. */
  sendFeedback(endedRequest = 0): void {
    const unread = Object.values(StreamKind).filter((kind) => this.#readers[kind].isDown);
    this.#writers.message.sendFeedback({ unread, endedRequest });
  }

  /** The member has accepted or rejected an append. */
  appendAnswered(): void {
    this.#writers.msgapp.appendAnswered();
    this.#writers.message.appendAnswered();
  }

  pauseAppends(isPaused: boolean): void {
    this.#readers.msgapp.pause(isPaused);
  }

  /** The member has posted a message. */
  posted(): void {
    this.#status.posted();
  }

  /** A part of a posted message has arrived, and more will follow. */
  postedPart(sizeBytes: number): void {
    this.#status.partialBytes += sizeBytes;
  }

  /** Sends a snapshot; resolves when the transfer has ended, successful or not. */
  sendSnapshot(snapshot: OutgoingSnapshot): Promise<void> {
    return this.#snapshots.send(snapshot);
  }

  /** The member has opened a stream. The response's headers are sent, so messages may follow. */
  attach(kind: StreamKind, response: ServerResponse): void {
    this.#address = response.req.socket.remoteAddress;
    this.#writers[kind].attach(response);
    this.#prober.reachedUs();
    if (kind === StreamKind.message) this.sendFeedback();
  }

  stop(): void {
    for (const writer of Object.values(this.#writers)) writer.stop();
    this.#scope.close();
  }
}

/**
 * A member that is not in the configuration yet, or that this member does not know because it lags behind. It
 * receives messages by POST and gets no streams.
 */
export class Remote {
  readonly #id: NodeId;
  readonly #context: PeerContext;
  readonly #status: PeerStatus;
  readonly #scope: RequestScope;
  readonly #pipeline: Pipeline;

  constructor(id: NodeId, urls: readonly PeerUrl[], context: PeerContext) {
    this.#id = id;
    this.#context = context;
    this.#status = new PeerStatus(id, context);
    this.#scope = new RequestScope(context);
    this.#pipeline = new Pipeline(id, {
      context,
      status: this.#status,
      picker: new UrlPicker(urls),
      scope: this.#scope,
    });
  }

  send(message: Message): void {
    if (this.#pipeline.enqueue(message)) return;
    dropped(message, this.#id, 'pipeline', this.#status, this.#context);
  }

  stop(): void {
    this.#scope.close();
  }
}

/**
 * Reports a lost message. Raft tolerates the loss of any message and sends it again, but it must know about
 * the loss.
 */
function dropped(
  message: Message,
  id: NodeId,
  channel: string,
  status: PeerStatus,
  context: PeerContext,
): void {
  status.counters.sentFailures++;
  context.reports.unreachable(id);
  context.limitedLog.warnAbout(
    formatNodeId(id),
    'dropped internal Raft message since sending buffer is full',
    {
      'message-type': message.type,
      'remote-peer-id': formatNodeId(id),
      'remote-peer-name': channel,
      'remote-peer-active': status.activeSinceMs !== undefined,
    },
  );
}
