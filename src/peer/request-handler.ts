import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { errorText } from '../base/errors.js';
import { formatNodeId, type Message, type NodeId } from '../raft/index.js';
import { refuse, refuseOtherMethods, sendError, sendErrorAndClose } from './answers.js';
import type { PeerContext } from './context.js';
import { FrameTooLargeError, FrameTruncatedError } from './errors.js';
import {
  callOf,
  headerText,
  incompatibility,
  labelHeader,
  parseId,
  REQUEST_NUMBER_HEADER,
} from './headers.js';
import { isWireType, messageFault } from './message-check.js';
import { decodeMessage } from './message-decoder.js';
import type { Peer } from './peer.js';
import { SnapshotReceiver } from './snapshot-receiver.js';
import { StreamKind } from './stream-codec.js';

/** What the request handler needs to know about other members. */
export interface PeerDirectory {
  peer(id: NodeId): Peer | undefined;
  peers(): readonly Peer[];
  addRemote(id: NodeId, urls: readonly string[]): void;
}

const STREAM_PREFIX = '/raft/stream/';

/** Handles requests from other members. */
export class RequestHandler {
  readonly #context: PeerContext;
  readonly #directory: PeerDirectory;
  readonly #snapshots: SnapshotReceiver;

  constructor(context: PeerContext, directory: PeerDirectory) {
    this.#context = context;
    this.#directory = directory;
    this.#snapshots = new SnapshotReceiver(context);
  }

  /** Returns false if the path does not belong to this protocol. */
  handle(request: IncomingMessage, response: ServerResponse): boolean {
    const path = (request.url ?? '').replace(/[?#].*$/, '');
    if (path !== '/raft' && !path.startsWith('/raft/')) return false;
    request.socket.setTimeout(this.#context.settings.ioTimeoutMs);
    if (path === '/raft/probing') {
      for (const peer of this.#possibleSenders(request)) peer.reachedUs();
      answerProbe(request, response, this.#context.clock.unixMs());
    } else if (path === '/raft')
      this.#run(request, response, () => this.#takePost(request, response));
    else if (path === '/raft/snapshot' || path === '/raft/snapshot/files') {
      this.#run(request, response, () => this.#takeSnapshot(request, response));
    } else if (path.startsWith(STREAM_PREFIX)) this.#openStream(request, response, path);
    else return false;
    return true;
  }

  /** Aborts incoming snapshots; resolves when nobody reads them any more. */
  async stop(): Promise<void> {
    await this.#snapshots.stop();
  }

  /** An error while responding only closes the connection. */
  #run(request: IncomingMessage, response: ServerResponse, answer: () => Promise<void>): void {
    answer().catch((error: unknown) => {
      this.#warn(request, 'failed to answer a peer request', { error: errorText(error) });
      if (response.headersSent) response.destroy();
      else sendErrorAndClose(response, 500, 'error processing raft message');
    });
  }

  /** Responds with 412 to members of other clusters or with an incompatible version. */
  #refuseIncompatible(request: IncomingMessage, response: ServerResponse): boolean {
    const { settings, handlers } = this.#context;
    const reason = incompatibility(request.headers, settings);
    if (reason === undefined) return false;
    this.#warn(request, 'refused a peer request', {
      error: reason,
      'remote-peer-cluster-id': headerText(request.headers, 'x-etcd-cluster-id'),
      'local-member-cluster-id': formatNodeId(settings.clusterId),
      'remote-peer-server-version': headerText(request.headers, 'x-server-version'),
      'local-member-server-version': settings.version,
    });
    refuse(request, response, 412, reason);
    const call = callOf(request.headers);
    if (call !== undefined && call.clusterId !== settings.clusterId) handlers.calledByOther?.(call);
    return true;
  }

  /** Stores the URLs of an unknown sender, so that it can be answered, and reports its timeline. */
  #addSender(request: IncomingMessage): void {
    const from = parseId(headerText(request.headers, 'x-server-from'));
    const urls = headerText(request.headers, 'x-peerurls');
    if (from !== undefined && urls !== '') this.#directory.addRemote(from, urls.split(','));
    const call = callOf(request.headers);
    if (call === undefined) return;
    this.#directory.peer(call.from)?.posted();
    this.#context.handlers.introduced?.(call.from, call.timeline, call.peerUrls);
  }

  #senderOf(request: IncomingMessage): Peer | undefined {
    const from = parseId(headerText(request.headers, 'x-server-from'));
    return from === undefined ? undefined : this.#directory.peer(from);
  }

  /**
   * The members that may have sent a probe. An etcd does not name itself in it, so the address
   * decides. A probe from an unknown address may be from any member.
   */
  #possibleSenders(probe: IncomingMessage): readonly Peer[] {
    const named = this.#senderOf(probe);
    if (named !== undefined) return [named];
    const peers = this.#directory.peers();
    const there = peers.filter(({ address }) => address === remoteAddress(probe));
    return there.length > 0 ? there : peers;
  }

  /** If the connection dies, only this feedback tells the sender that its request is not merely slow. */
  #sendFeedbackAtEnd(request: IncomingMessage, response: ServerResponse): void {
    const number = Number(headerText(request.headers, REQUEST_NUMBER_HEADER));
    if (!Number.isSafeInteger(number) || number <= 0) return;
    response.once('close', () => this.#senderOf(request)?.sendFeedback(number));
  }

  async #takePost(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (refuseOtherMethods(request, response, 'POST')) return;
    this.#setClusterId(response);
    if (this.#refuseIncompatible(request, response)) return;
    this.#sendFeedbackAtEnd(request, response);
    let body: Buffer;
    try {
      body = await readPosted(request, this.#context.settings.maxFrameBytes, (sizeBytes) =>
        this.#senderOf(request)?.postedPart(sizeBytes),
      );
    } catch (error) {
      this.#warn(request, 'failed to read Raft message', { error: errorText(error) });
      refuse(request, response, 400, 'error reading raft message');
      return;
    }
    let message: Message;
    try {
      message = decodeMessage(body);
    } catch (error) {
      this.#warn(request, 'failed to unmarshal Raft message', { error: errorText(error) });
      sendError(response, 400, 'error unmarshalling raft message');
      return;
    }
    this.#addSender(request);
    this.#process(message, request, response);
  }

  #process(message: Message, request: IncomingMessage, response: ServerResponse): void {
    const { settings, handlers, inbox } = this.#context;
    if (message.to === settings.memberId && !isWireType(message.type)) {
      // Like etcd, accept the request but do not pass the message to Raft.
      this.#warn(request, 'ignored a Raft message', { 'message-type': message.type });
    } else {
      const fault = handlers.isRemoved(message.from)
        ? 'cannot process message from removed member'
        : messageFault(message, settings.memberId);
      if (fault !== undefined) {
        this.#warn(request, 'failed to process Raft message', {
          'message-type': message.type,
          error: fault,
        });
        sendErrorAndClose(response, 500, 'error processing raft message');
        return;
      }
      inbox.add(message);
    }
    response.writeHead(204);
    response.end();
  }

  async #takeSnapshot(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (refuseOtherMethods(request, response, 'POST')) return;
    this.#setClusterId(response);
    if (this.#refuseIncompatible(request, response)) return;
    this.#addSender(request);
    this.#sendFeedbackAtEnd(request, response);
    await this.#snapshots.take(request, response);
  }

  #openStream(request: IncomingMessage, response: ServerResponse, path: string): void {
    const { settings, handlers } = this.#context;
    if (refuseOtherMethods(request, response, 'GET')) return;
    response.setHeader('X-Server-Version', settings.version);
    for (const [name, value] of Object.entries(labelHeader(handlers.label?.())))
      response.setHeader(name, value);
    this.#setClusterId(response);
    if (this.#refuseIncompatible(request, response)) return;
    const deny = (status: number, reason: string) => {
      this.#warn(request, 'refused a stream', { path, error: reason });
      sendError(response, status, reason);
    };
    const slash = path.lastIndexOf('/');
    const kind = path.slice(STREAM_PREFIX.length, slash);
    if (kind !== StreamKind.message && kind !== StreamKind.append) {
      deny(404, 'invalid path');
      return;
    }
    const from = parseId(path.slice(slash + 1));
    if (from === undefined) {
      deny(404, 'invalid from');
      return;
    }
    // The sender stops permanently on this response, so only send it to members that were really removed.
    const sender = {
      'remote-peer-id-from': formatNodeId(from),
      'remote-peer-id-stream-handler': formatNodeId(settings.memberId),
      'cluster-id': formatNodeId(settings.clusterId),
    };
    if (handlers.isRemoved(from)) {
      this.#warn(request, 'rejected stream from remote peer because it was removed', sender);
      deny(410, 'removed member');
      return;
    }
    const peer = this.#directory.peer(from);
    if (peer === undefined) {
      const urls = headerText(request.headers, 'x-peerurls');
      if (urls !== '') this.#directory.addRemote(from, urls.split(','));
      this.#warn(request, 'failed to find remote peer in cluster', sender);
      deny(404, 'error sender not found');
      return;
    }
    if (headerText(request.headers, 'x-raft-to') !== formatNodeId(settings.memberId)) {
      deny(412, 'to field mismatch');
      return;
    }
    // nginx would hold back a body without chunks, which is what it gets if it asks in HTTP/1.0.
    response.writeHead(200, { Connection: 'close', 'X-Accel-Buffering': 'no' });
    response.flushHeaders();
    peer.attach(kind, response);
  }

  #setClusterId(response: ServerResponse): void {
    response.setHeader('X-Etcd-Cluster-ID', formatNodeId(this.#context.settings.clusterId));
  }

  #warn(request: IncomingMessage, message: string, fields: Record<string, unknown>): void {
    const sender = headerText(request.headers, 'x-server-from').slice(0, 32);
    this.#context.limitedLog.warnAbout(sender, message, {
      'local-member-id': formatNodeId(this.#context.settings.memberId),
      'remote-peer-server-name': sender,
      'remote-address': remoteAddress(request),
      ...fields,
    });
  }
}

/**
 * The whole body of a POST request. A body that is too long is not read to its end, so the sender can still
 * receive the response. `onPart` gets the size of each chunk, except the one that completes `Content-Length`.
 */
function readPosted(
  request: IncomingMessage,
  maxBytes: number,
  onPart: (sizeBytes: number) => void,
): Promise<Buffer> {
  const announcedBytes = Number(request.headers['content-length'] ?? 0);
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let sizeBytes = 0;
    const onData = (chunk: Buffer) => {
      sizeBytes += chunk.length;
      if (sizeBytes <= maxBytes) {
        chunks.push(chunk);
        if (sizeBytes < announcedBytes) onPart(chunk.length);
        return;
      }
      request.off('data', onData);
      request.pause();
      reject(new FrameTooLargeError());
    };
    request.on('data', onData);
    request.once('end', () => resolve(Buffer.concat(chunks, sizeBytes)));
    request.on('error', reject);
    request.once('close', () => reject(new FrameTruncatedError()));
  });
}

/** Undefined if the connection is closed. */
function remoteAddress(request: IncomingMessage): string | undefined {
  const socket: Socket | null = request.socket;
  return socket?.remoteAddress;
}

function answerProbe(request: IncomingMessage, response: ServerResponse, unixMs: number): void {
  request.resume();
  response.setHeader('Content-Type', 'text/plain; charset=utf-8');
  response.end(`{"OK":true,"Now":"${new Date(unixMs).toISOString()}"}\n`);
}
