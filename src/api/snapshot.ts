import { createHash } from 'node:crypto';
import { type Clock, nextTurn } from '../base/clock.js';
import { EtcdError, GrpcCode, RpcError } from '../base/errors.js';
import { formatBytes } from '../base/go/bytes.js';
import { formatDuration } from '../base/go/duration.js';
import { knob } from '../base/knob.js';
import { Semaphore } from '../base/semaphore.js';
import { Maintenance, SnapshotRequest, SnapshotResponse } from '../proto/generated/etcdserverpb.js';
import { DatabaseSnapshot, type KvorumServer } from '../server/index.js';
import {
  type StreamCall,
  type StreamMethod,
  type StreamReceiver,
  slowStreamError,
} from '../transport/index.js';
import { toStreamError } from './rpc.js';

/** Messages sent per turn of the event loop: 128 KiB to hash, encode and send. */
const MESSAGES_PER_TURN = knob('snapshot.MESSAGES_PER_TURN', 4, [1]);
/**
 * Limit of open snapshots. Each one reads all data before it sends the first byte, keeps files open, and
 * keeps deleted data on disk. With 300 of them the database could open no more files.
 */
export const MAX_OPEN = 4;
/** Limit of snapshots that wait for one of these places. */
export const MAX_WAITING = 16;
/** If others wait, a client must read what it was sent within this time … */
export const PATIENCE_MS = 10_000;
/** … plus this much for each message that it has read: 128 KB/s in the long run. */
const PATIENCE_PER_MESSAGE_MS = 250;
const PATIENCE_CHECK_MS = 250;
const SPACE_CHECK_MS = 100;
/**
 * An open snapshot keeps tables on disk that are deleted otherwise. So a client that has read nothing for this
 * long is disconnected, if the disk has no space to rewrite beside it.
 */
export const STALLED_MS = 60_000;

/** Otherwise the member would go out of service, which ends the snapshot too. */
const spaceNeededError = (): RpcError =>
  new RpcError(
    GrpcCode.unavailable,
    'the snapshot keeps disk space that this member needs: free space, or ask another member',
  );

/** The parts of a member that a snapshot needs: its state, and the version of the storage format. */
export type SnapshotSource = {
  readonly backend: KvorumServer['backend'];
  readonly logger?: KvorumServer['logger'];
  readonly cluster: Pick<KvorumServer['cluster'], 'storageVersion'>;
};

/** Maintenance.Snapshot: sends the database as a file, followed by its SHA-256. */
export function snapshotMethod(server: SnapshotSource, clock: Clock): StreamMethod {
  const dependencies = { server, clock, places: new Semaphore(MAX_OPEN, MAX_WAITING) };
  return {
    kind: 'server',
    path: Maintenance.methods.snapshot.path,
    accessLevel: 'admin',
    open: (call) => new SnapshotCall(dependencies, call),
  };
}

interface SnapshotDependencies {
  readonly server: SnapshotSource;
  readonly clock: Clock;
  readonly places: Semaphore;
}

class SnapshotCall implements StreamReceiver {
  readonly #dependencies: SnapshotDependencies;
  readonly #call: StreamCall;
  readonly #closed = new AbortController();
  #messages = 0;
  #patienceMs = PATIENCE_MS;
  #resume: () => void = () => {};

  constructor(dependencies: SnapshotDependencies, call: StreamCall) {
    this.#dependencies = dependencies;
    this.#call = call;
  }

  message(bytes: Buffer): void {
    this.#answer(bytes).catch((error: unknown) => {
      if (!this.#closed.signal.aborted) this.#call.end(toStreamError(error));
    });
  }

  halfClosed(): void {}

  drained(): void {
    this.#resume();
  }

  closed(): void {
    this.#closed.abort();
    this.#resume();
  }

  async #answer(bytes: Buffer): Promise<void> {
    SnapshotRequest.decode(bytes);
    const { server, clock, places } = this.#dependencies;
    if (!(await places.take(this.#closed.signal))) throw new EtcdError('RequestTooManyRequests');
    // It keeps tables from its first pass over the data, long before the first message.
    const stopChecking = clock.setInterval(() => {
      if (server.backend.space.isNeededBack) this.#call.end(spaceNeededError());
    }, SPACE_CHECK_MS);
    try {
      await this.#sendDatabase();
    } finally {
      stopChecking();
      places.release();
    }
    this.#call.end(null);
  }

  async #sendDatabase(): Promise<void> {
    this.#closed.signal.throwIfAborted();
    const { server, clock } = this.#dependencies;
    const { backend, cluster, logger } = server;
    const startMs = clock.nowMs();
    const version = cluster.storageVersion ?? '';
    await using database = await DatabaseSnapshot.open(backend, this.#closed.signal);
    const { sizeBytes } = database;
    const fields = {
      'total-bytes': sizeBytes,
      size: formatBytes(sizeBytes),
      'storage-version': version,
    };
    logger?.info('sending database snapshot to client', fields);
    const digest = createHash('sha256');
    let remainingBytes = database.sizeBytes;
    for await (const blob of database.lastBlocks()) {
      digest.update(blob);
      remainingBytes -= blob.length;
      await this.#send({ remainingBytes, blob, version });
    }
    await this.#send({ remainingBytes: 0, blob: digest.digest(), version });
    const took = formatDuration(clock.nowMs() - startMs);
    logger?.info('successfully sent database snapshot to client', { ...fields, took });
  }

  /** Resolves when the next message may be sent; rejects when the client is gone. */
  async #send(message: Omit<SnapshotResponse, 'header'>): Promise<void> {
    this.#closed.signal.throwIfAborted();
    const hasCapacity = this.#call.write(SnapshotResponse.encode(message));
    // If this write ended the call, `drained` will never be called.
    this.#closed.signal.throwIfAborted();
    this.#messages++;
    if (!hasCapacity) {
      await this.#waitForClient();
    } else if (this.#messages % MESSAGES_PER_TURN.value === 0) {
      await nextTurn(this.#dependencies.clock);
    }
    this.#closed.signal.throwIfAborted();
  }

  /**
   * Resolves when the client has read enough, or is gone. A client that reads too slowly while others wait is
   * disconnected, and so is one that has stopped reading while the disk is nearly full.
   */
  async #waitForClient(): Promise<void> {
    const { clock, places } = this.#dependencies;
    const startMs = clock.nowMs();
    const stopChecking = clock.setInterval(() => {
      const isSlow = clock.nowMs() - startMs >= this.#patienceMs;
      if (isSlow && places.waitingCount > 0) this.#call.end(slowStreamError());
      else if (clock.nowMs() - startMs >= STALLED_MS) void this.#endIfDiskIsLow();
    }, PATIENCE_CHECK_MS);
    await new Promise<void>((resolve) => {
      this.#resume = resolve;
    });
    stopChecking();
    const leftMs = this.#patienceMs - (clock.nowMs() - startMs) + PATIENCE_PER_MESSAGE_MS;
    this.#patienceMs = Math.min(PATIENCE_MS, Math.max(0, leftMs));
  }

  async #endIfDiskIsLow(): Promise<void> {
    const { backend } = this.#dependencies.server;
    const messages = this.#messages;
    // A store that has ended ends its readers itself.
    const freeBytes = await backend.space.freeSpaceFor('besideReader').catch(() => 0);
    const isStalled = messages === this.#messages && !this.#closed.signal.aborted;
    if (isStalled && freeBytes < 0) this.#call.end(slowStreamError());
  }
}
