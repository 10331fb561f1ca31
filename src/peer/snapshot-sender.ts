import type { ClientRequest } from 'node:http';
import { errorText } from '../base/errors.js';
import { formatBytes } from '../base/go/bytes.js';
import { formatDuration } from '../base/go/duration.js';
import { formatNodeId, type NodeId } from '../raft/index.js';
import type { PeerContext } from './context.js';
import { PeerRequestError } from './errors.js';
import { introduction } from './headers.js';
import { encodeMessageFrame } from './message-stream.js';
import type { OutgoingSnapshot } from './options.js';
import type { PeerStatus } from './peer-status.js';
import type { PeerUrl, UrlPicker } from './peer-url.js';
import { checkPostAnswer, isRemovedResponse } from './post.js';
import { answerOf, type RequestScope } from './request-scope.js';

const KEEP_ALIVE_MS = 30_000;
/**
 * How long a piece may wait for the socket while the member is heard. A full socket takes more only after up to 1.4 MB
 * have left. There is a limit because one connection can die alone.
 */
export const MAX_PIECE_WAIT_MS = 5 * 60_000;

export interface SnapshotSenderDependencies {
  readonly context: PeerContext;
  readonly status: PeerStatus;
  readonly picker: UrlPicker;
  readonly scope: RequestScope;
}

/** Sends snapshots to one member: a message followed by the database. */
export class SnapshotSender {
  readonly #peerId: NodeId;
  readonly #context: PeerContext;
  readonly #status: PeerStatus;
  readonly #picker: UrlPicker;
  readonly #scope: RequestScope;

  constructor(peerId: NodeId, dependencies: SnapshotSenderDependencies) {
    this.#peerId = peerId;
    this.#context = dependencies.context;
    this.#status = dependencies.status;
    this.#picker = dependencies.picker;
    this.#scope = dependencies.scope;
  }

  /** Sends `snapshot` and reports the result. Never rejects. */
  async send(snapshot: OutgoingSnapshot): Promise<void> {
    const { clock, logger, reports } = this.#context;
    const fields = {
      'snapshot-index': snapshot.message.snapshot?.metadata.index,
      'remote-peer-id': formatNodeId(this.#peerId),
      bytes: snapshot.sizeBytes,
      size: snapshot.sizeBytes && formatBytes(snapshot.sizeBytes),
    };
    const merged = {
      ...fields,
      from: formatNodeId(snapshot.message.from),
      to: formatNodeId(this.#peerId),
    };
    logger.info('sending merged snapshot', merged);
    logger.info('sending database snapshot', fields);
    const startMs = clock.nowMs();
    const url = this.#picker.pick();
    try {
      await this.#post(snapshot, url);
    } catch (error) {
      const failure = error instanceof Error ? error : new PeerRequestError(errorText(error));
      snapshot.closed(failure);
      if (this.#scope.isClosed || snapshot.signal?.aborted) return;
      logger.warn('failed to send database snapshot', { ...fields, error: failure.message });
      this.#failed(failure, url);
      return;
    }
    snapshot.closed(undefined);
    if (this.#scope.isClosed) return;
    this.#status.activate();
    reports.snapshot(this.#peerId, true);
    logger.info('sent database snapshot', { ...fields, 'took-ms': clock.nowMs() - startMs });
    logger.info('sent merged snapshot', {
      ...merged,
      took: formatDuration(clock.nowMs() - startMs),
    });
  }

  #failed(failure: Error, url: PeerUrl): void {
    const { handlers, reports } = this.#context;
    this.#picker.unreachable(url);
    // This does not mean that the member cannot be reached. The streams show whether it can, and notice it if it comes
    // back, too.
    this.#status.counters.sentFailures++;
    reports.unreachable(this.#peerId);
    reports.snapshot(this.#peerId, false);
    if (isRemovedResponse(failure)) handlers.removedFromCluster(this.#peerId);
  }

  async #post(snapshot: OutgoingSnapshot, url: PeerUrl): Promise<void> {
    const { settings, clock } = this.#context;
    const { signal } = snapshot;
    signal?.throwIfAborted();
    const progress = { atMs: clock.nowMs() };
    const mayBeMoving = (): boolean =>
      !this.#status.isSilent && clock.nowMs() - progress.atMs < MAX_PIECE_WAIT_MS;
    const request = this.#scope.open(
      {
        url,
        method: 'POST',
        path: snapshot.areFiles === true ? '/raft/snapshot/files' : '/raft/snapshot',
        headers: {
          ...introduction(settings, this.#context.handlers.label?.()),
          'Content-Type': 'application/octet-stream',
        },
        // An open connection still works if new ones are refused, or a certificate has expired.
        reuseConnection: true,
      },
      {
        connectMs: settings.dialTimeoutMs,
        idleMs: settings.snapshotIdleTimeoutMs,
        mayBeMoving,
        wantsFeedback: true,
      },
    );
    const answer = answerOf(request);
    const refusal = answer.then((early) => {
      checkPostAnswer(early);
      throw new PeerRequestError('the answer came before the end of the snapshot');
    });
    const body = this.#writeBody(request, snapshot, progress);
    const abort = (): void => void request.destroy(signal?.reason);
    signal?.addEventListener('abort', abort);
    let cancelCheck = (): void => {};
    try {
      await Promise.race([refusal, body]);
      request.end();
      cancelCheck = this.#waitWhileReachable(request);
      checkPostAnswer(await answer);
    } finally {
      cancelCheck();
      signal?.removeEventListener('abort', abort);
      request.destroy();
      // The outcome is known, so ignore later errors of the other promises.
      for (const late of [refusal, body, answer]) late.catch(() => {});
    }
  }

  /**
   * Storing a large database takes minutes, and nothing is sent meanwhile. Giving up would start everything again, for
   * ever. So the request ends only if the member cannot be reached. The returned function stops the checks.
   */
  #waitWhileReachable(request: ClientRequest): () => void {
    const { settings, clock } = this.#context;
    request.setTimeout(0);
    // If the other machine was restarted, only this shows that the connection is gone.
    request.socket?.setKeepAlive(true, KEEP_ALIVE_MS);
    return clock.setInterval(() => {
      if (this.#status.hasAnsweredWithin(settings.snapshotCheckIntervalMs)) return;
      request.destroy(new PeerRequestError('the member cannot be reached any more'));
    }, settings.snapshotCheckIntervalMs);
  }

  async #writeBody(
    request: ClientRequest,
    snapshot: OutgoingSnapshot,
    progress: { atMs: number },
  ): Promise<void> {
    const { counters } = this.#status;
    const head = encodeMessageFrame(snapshot.message);
    request.write(head);
    counters.sentBytes += head.length;
    for await (const chunk of snapshot.database) {
      if (request.destroyed) throw new PeerRequestError('connection closed');
      counters.sentBytes += chunk.length;
      await write(request, chunk);
      progress.atMs = this.#context.clock.nowMs();
    }
  }
}

/** Resolves when the socket has taken the chunk, whose buffer may then be used again. */
function write(request: ClientRequest, chunk: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    const onClose = (): void => reject(new PeerRequestError('connection closed'));
    request.once('close', onClose);
    request.write(chunk, (error) => {
      // The request reports its error itself, and then closes.
      if (error) return;
      request.off('close', onClose);
      resolve();
    });
  });
}
