import type { ClientRequest, IncomingMessage } from 'node:http';
import { errorText } from '../base/errors.js';
import { readResponse } from '../base/socket-input.js';
import { formatNodeId, type Message, type NodeId } from '../raft/index.js';
import { AppendStreamDecoder } from './append-stream.js';
import type { PeerContext } from './context.js';
import { FrameTruncatedError, PeerRequestError } from './errors.js';
import { FEEDBACK_HEADER, introduction, supportsStreams, timelineHeaderOf } from './headers.js';
import { decodeFeedback, type Feedback, isLinkHeartbeat } from './link-heartbeat.js';
import { isForwardable, messageFault } from './message-check.js';
import { MessageStreamDecoder } from './message-stream.js';
import type { PeerStatus } from './peer-status.js';
import type { PeerUrl, UrlPicker } from './peer-url.js';
import { tellsRemoval } from './post.js';
import { type RequestScope, readBody } from './request-scope.js';
import { type StreamDecoder, StreamKind } from './stream-codec.js';
import { STREAM_NAMES } from './stream-writer.js';

/** A stream is checked so often within its time limit. The socket's own timer would be restarted by each message. */
const SILENCE_CHECKS = 5;
/** A pause ends after so many checks: an etcd closes a stream that it cannot write for the whole time limit. */
const PAUSE_CHECKS = 3;

/** The owner of a {@link StreamReader}. */
export interface StreamListener {
  /** {@link StreamReader.isDown} has changed. */
  readerChanged(kind: StreamKind): void;
  feedbackArrived(feedback: Feedback): void;
}

export interface StreamReaderDependencies {
  readonly listener: StreamListener;
  readonly context: PeerContext;
  readonly status: PeerStatus;
  readonly picker: UrlPicker;
  readonly scope: RequestScope;
}

/**
 * Opens a stream at another member and passes on its messages. Reopens the stream when it breaks: at once if
 * it had worked for a while, otherwise every 100 ms.
 */
export class StreamReader {
  readonly #kind: StreamKind;
  readonly #peerId: NodeId;
  readonly #context: PeerContext;
  readonly #status: PeerStatus;
  readonly #picker: UrlPicker;
  readonly #scope: RequestScope;
  readonly #listener: StreamListener;
  readonly #name: string;
  #lastDialMs = Number.NEGATIVE_INFINITY;
  #isRemoved = false;
  #wasOpen = false;
  #isDown = false;
  #response: IncomingMessage | undefined;

  constructor(kind: StreamKind, peerId: NodeId, dependencies: StreamReaderDependencies) {
    this.#kind = kind;
    this.#peerId = peerId;
    this.#context = dependencies.context;
    this.#status = dependencies.status;
    this.#picker = dependencies.picker;
    this.#scope = dependencies.scope;
    this.#listener = dependencies.listener;
    this.#name = STREAM_NAMES[kind];
  }

  /** Whether the stream has ended or could not be opened, and is not open again yet. */
  get isDown(): boolean {
    return this.#isDown;
  }

  start(): void {
    this.#dial();
  }

  /** Stops reading the open stream, for {@link PAUSE_CHECKS} at most, or reads on. */
  pause(isPaused: boolean): void {
    if (isPaused) this.#response?.pause();
    else this.#response?.resume();
  }

  #dial(): void {
    const { settings, clock, handlers } = this.#context;
    this.#lastDialMs = clock.nowMs();
    const url = this.#picker.pick();
    const request = this.#scope.open(
      {
        url,
        method: 'GET',
        path: `/raft/stream/${this.#kind}/${formatNodeId(settings.memberId)}`,
        headers: {
          ...introduction(settings, handlers.label?.()),
          'X-Raft-To': formatNodeId(this.#peerId),
          [FEEDBACK_HEADER]: '1',
        },
        reuseConnection: false,
      },
      { connectMs: settings.dialTimeoutMs, idleMs: settings.ioTimeoutMs },
    );
    let failure: unknown;
    let isOpen = false;
    request.on('error', (error) => {
      failure ??= error;
    });
    request.on('response', (response) => {
      // A refusal counts too, unless it comes from a proxy or from a member without data.
      if (response.headers['x-etcd-cluster-id'] !== undefined && !this.#scope.isClosed)
        handlers.introduced?.(this.#peerId, timelineHeaderOf(response.headers), []);
      if (response.statusCode === 200 && supportsStreams(response.headers, settings)) {
        isOpen = true;
        if (this.#wasOpen) handlers.streamReopened?.(this.#peerId);
        this.#wasOpen = true;
        this.#setDown(false);
        this.#read(request, response, (error) => {
          failure ??= error;
        });
      } else {
        this.#refused(response).then((error) => {
          failure ??= error;
          request.destroy();
        });
      }
    });
    request.once('close', () => this.#ended(url, isOpen, failure));
    request.end();
  }

  /** Reads the stream until it ends. If the end was unexpected, calls `fail` with the reason. */
  #read(request: ClientRequest, response: IncomingMessage, fail: (error: unknown) => void): void {
    const { settings, clock } = this.#context;
    const decoder: StreamDecoder =
      this.#kind === StreamKind.append
        ? new AppendStreamDecoder({
            local: settings.memberId,
            remote: this.#peerId,
            maxFrameBytes: settings.maxFrameBytes,
          })
        : new MessageStreamDecoder(settings.maxFrameBytes);
    this.#status.activate();
    this.#context.logger.info(
      'established TCP streaming connection with remote peer',
      this.#fields(),
    );
    let isBroken = false;
    let silentChecks = 0;
    let checkedMs = clock.nowMs();
    const periodMs = settings.ioTimeoutMs / SILENCE_CHECKS;
    const stopChecks = clock.setInterval(() => {
      // Checks that a paused process has missed count too. Its streams are full of old messages, and answering
      // them all would delay the new ones.
      silentChecks += Math.max(1, Math.floor((clock.nowMs() - checkedMs) / periodMs));
      checkedMs = clock.nowMs();
      if (silentChecks > SILENCE_CHECKS) request.destroy(new PeerRequestError('i/o timeout'));
      else if (silentChecks >= PAUSE_CHECKS) response.resume();
    }, periodMs);
    this.#response = response;
    request.setTimeout(0);
    readResponse(response, (chunk) => {
      if (this.#scope.isClosed || isBroken) return;
      silentChecks = 0;
      const messages: Message[] = [];
      this.#status.heard();
      this.#status.counters.receivedBytes += chunk.length;
      try {
        decoder.push(chunk, messages);
        if (!decoder.isBetweenFrames) this.#status.partialBytes += chunk.length;
      } catch (error) {
        isBroken = true;
        this.#status.counters.receivedFailures++;
        fail(error);
        request.destroy();
      }
      for (const message of messages) this.#take(message);
    });
    response.on('error', fail);
    request.prependOnceListener('close', () => {
      stopChecks();
      this.#response = undefined;
      if (!decoder.isBetweenFrames) fail(new FrameTruncatedError());
    });
  }

  #take(message: Message): void {
    if (isLinkHeartbeat(message)) {
      const feedback = decodeFeedback(message);
      if (feedback !== undefined) this.#listener.feedbackArrived(feedback);
      return;
    }
    const { settings, inbox, limitedLog } = this.#context;
    const fault =
      message.from === this.#peerId || isForwardable(message)
        ? messageFault(message, settings.memberId)
        : 'the message is from another member';
    if (fault === undefined) {
      inbox.add(message);
      return;
    }
    this.#status.counters.receivedFailures++;
    limitedLog.warnAbout(formatNodeId(this.#peerId), 'refused a Raft message', {
      ...this.#fields(),
      'message-type': message.type,
      error: fault,
    });
  }

  /** Determines the error when the response is not a stream. */
  async #refused(response: IncomingMessage): Promise<Error> {
    const { settings, limitedLog, handlers } = this.#context;
    const status = response.statusCode ?? 0;
    this.#status.answered();
    // Do not read the body here: a stream never ends.
    if (status === 200) return new PeerRequestError('unsupported stream type');
    const body = await readBody(response).then(
      (bytes) => bytes.toString('utf8').trimEnd(),
      () => '',
    );
    if (this.#scope.isClosed) return new PeerRequestError('stopped');
    switch (status) {
      case 410:
        if (!tellsRemoval(body))
          return new PeerRequestError(`unhandled http status ${status}`, status, body);
        // The member was removed permanently, so stop connecting.
        this.#isRemoved = true;
        handlers.removedFromCluster(this.#peerId);
        return new PeerRequestError(
          'the member has been permanently removed from the cluster',
          410,
        );
      case 404:
        return new PeerRequestError(
          `peer ${formatNodeId(this.#peerId)} failed to find local node ${formatNodeId(settings.memberId)}`,
          status,
          body,
        );
      case 412:
        limitedLog.warnAbout(
          `${formatNodeId(this.#peerId)} ${this.#kind}`,
          'request sent was ignored by remote peer',
          {
            ...this.#fields(),
            'remote-peer-cluster-id': response.headers['x-etcd-cluster-id'],
            'local-member-cluster-id': formatNodeId(settings.clusterId),
            error: body,
          },
        );
        return new PeerRequestError(body, status, body);
      case 401:
        limitedLog.warnAbout(
          `${formatNodeId(this.#peerId)} ${this.#kind}`,
          'the remote peer refuses the certificate of this member',
          { ...this.#fields(), error: body },
        );
        return new PeerRequestError(body, status, body);
      default:
        return new PeerRequestError(`unhandled http status ${status}`, status, body);
    }
  }

  #ended(url: PeerUrl, wasOpen: boolean, failure: unknown): void {
    if (this.#scope.isClosed || this.#isRemoved) return;
    const reason = failure === undefined ? 'EOF' : errorText(failure);
    if (wasOpen) {
      this.#context.logger.warn('lost TCP streaming connection with remote peer', {
        ...this.#fields(),
        error: reason,
      });
      // A regular end of the stream is not a failure. If the peer is down, the next attempt to connect will
      // show it.
      if (failure !== undefined) this.#status.deactivate('read', this.#name, reason);
    } else {
      this.#picker.unreachable(url);
      if (isRefusal(failure)) this.#context.handlers.connectionRefused?.(this.#peerId);
      this.#status.deactivate('dial', this.#name, reason);
    }
    this.#setDown(true);
    const { clock, settings } = this.#context;
    const waitMs = this.#lastDialMs + settings.redialIntervalMs - clock.nowMs();
    this.#scope.setTimeout(() => this.#dial(), Math.max(waitMs, 0));
  }

  #setDown(isDown: boolean): void {
    if (isDown === this.#isDown) return;
    this.#isDown = isDown;
    this.#listener.readerChanged(this.#kind);
  }

  #fields(): Record<string, unknown> {
    return {
      'stream-reader-type': this.#name,
      'local-member-id': formatNodeId(this.#context.settings.memberId),
      'remote-peer-id': formatNodeId(this.#peerId),
    };
  }
}

/**
 * Whether the machine can be reached but nobody listens on the port. For a Unix socket, the file may also be
 * missing.
 */
export function isRefusal(failure: unknown): boolean {
  const code = failure instanceof Error && 'code' in failure ? failure.code : undefined;
  return code === 'ECONNREFUSED' || code === 'ENOENT';
}
