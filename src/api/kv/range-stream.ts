import type { Clock } from '../../base/clock.js';
import { EtcdError } from '../../base/errors.js';
import { ownCopy } from '../../base/free-buffer.js';
import { knob } from '../../base/knob.js';
import { type RangeChunk, type RangeReader, RecordList, RecordStream } from '../../mvcc/index.js';
import {
  KV,
  RangeRequest,
  RangeRequest_SortTarget as SortTarget,
} from '../../proto/generated/etcdserverpb.js';
import {
  type KvorumServer,
  rangeOptionsOf,
  type StreamedRange,
  streamRange,
} from '../../server/index.js';
import {
  type RpcMethod,
  type StreamCall,
  type StreamReceiver,
  unreadableResponseError,
} from '../../transport/index.js';
import type { ResponseHeaders } from '../response-header.js';
import { toStreamError } from '../rpc.js';
import { rangeChunk } from './kv-responses.js';
import { checkRangeStreamRequest } from './kv-validation.js';
import { rightsRevision } from './permitted-read.js';
import { recordFieldsSize } from './records-message.js';

/**
 * Bytes of records in one chunk; etcd uses the maximum request size, 1.5 MB. A stream holds one or two chunks
 * in memory. Small ones are released before V8 moves them to the old generation.
 */
const CHUNK_BYTES = knob('range-stream.CHUNK_BYTES', 128 * 1024, [1, 100]);
/** Chunks from disk grow up to this size while the client reads, so that several threads fetch each. */
const MAX_STORED_CHUNK_BYTES = knob('range-stream.MAX_STORED_CHUNK_BYTES', 1024 * 1024, [1, 200]);

/** KV.RangeStream: sends a range in chunks, as fast as the client reads them. */
export function rangeStreamMethod(
  server: KvorumServer,
  headers: ResponseHeaders,
  clock: Clock,
): RpcMethod {
  return {
    kind: 'server',
    path: KV.methods.rangeStream.path,
    accessLevel: 'byKey',
    open: (call) => new RangeStreamCall(server, headers, clock, call),
  };
}

class RangeStreamCall implements StreamReceiver {
  readonly #server: KvorumServer;
  readonly #headers: ResponseHeaders;
  readonly #clock: Clock;
  readonly #call: StreamCall;
  #reader: RangeReader | undefined;
  /** The records of a sorted range, until the call is over. */
  #stream: RecordStream | undefined;
  /**
   * The revision of users and roles when the read was permitted; undefined if authentication was disabled.
   */
  #authRevision: number | undefined;
  /** After a chunk from disk, the next one is fetched while that is sent. */
  #ahead: RangeChunk | Promise<RangeChunk> | undefined;
  #sentBytes = 0;
  #isClosed = false;
  #isWaitingForDrain = false;

  constructor(server: KvorumServer, headers: ResponseHeaders, clock: Clock, call: StreamCall) {
    this.#server = server;
    this.#headers = headers;
    this.#clock = clock;
    this.#call = call;
  }

  message(bytes: Buffer): void {
    this.#guarded(() => {
      const request = RangeRequest.decode(bytes);
      checkRangeStreamRequest(request);
      if (request.serializable) {
        this.#start(request);
        return;
      }
      this.#server.linearizableRead((error) => {
        if (this.#isClosed) return;
        if (error !== null) this.#call.end(toStreamError(error));
        else this.#guarded(() => this.#start(request));
      });
    });
  }

  halfClosed(): void {}

  drained(): void {
    if (!this.#isWaitingForDrain) return;
    this.#isWaitingForDrain = false;
    this.#next();
  }

  closed(): void {
    this.#isClosed = true;
    this.#stream?.release();
    this.#stream = undefined;
  }

  #start(request: RangeRequest): void {
    const { store, auth, access, callers } = this.#server;
    if (auth.isEnabled) {
      const caller = callers.of(this.#call);
      access.checkRange(caller, request);
      this.#authRevision = caller.authRevision;
    }
    if (request.countOnly || request.sortTarget !== SortTarget.KEY) {
      void this.#startWhole(request);
      return;
    }
    this.#reader = store.openRangeReader({
      ...rangeOptionsOf(request),
      limit: Math.max(request.limit, 0),
    });
    this.#next();
  }

  /**
   * With a sort target but no sort order, etcd accepts the request and sorts. Here the whole result is sorted
   * before the first chunk is sent, so that the chunks together equal the response of Range. (etcd sorts each
   * chunk separately and continues after its last key; with more than ten keys that skips some and repeats
   * others.)
   */
  async #startWhole(request: RangeRequest): Promise<void> {
    try {
      const result = await streamRange(this.#server.store, request);
      if (result.records instanceof RecordStream) this.#stream = result.records;
      if (this.#isClosed) this.closed();
      this.#reader = new ResultReader(result);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#next();
  }

  /** Sends one chunk per turn of the event loop, as long as the client keeps up. */
  #next(): void {
    if (this.#isClosed) return;
    this.#guarded(() => {
      const chunk = this.#ahead ?? this.#read();
      this.#ahead = undefined;
      if (chunk instanceof Promise) {
        chunk.then((late) => this.#send(late, true)).catch((error: unknown) => this.#fail(error));
      } else if (chunk !== undefined) this.#send(chunk);
    });
  }

  #read(): RangeChunk | Promise<RangeChunk> | undefined {
    const storedBytes = Math.min(
      CHUNK_BYTES.value + this.#sentBytes / 8,
      MAX_STORED_CHUNK_BYTES.value,
    );
    return this.#reader?.next(CHUNK_BYTES.value, storedBytes);
  }

  #send({ records, end }: RangeChunk, readsAhead = false): void {
    if (this.#isClosed) return;
    // The client's permissions may have changed, so refuse the call; the client logs in again and retries.
    if (rightsRevision(this.#server) !== this.#authRevision) throw new EtcdError('AuthOldRevision');
    this.#sentBytes += records.fieldBytes;
    if (readsAhead && end === undefined) {
      this.#ahead = this.#read();
      // Its error is reported when its turn comes.
      if (this.#ahead instanceof Promise) this.#ahead.catch(() => {});
    }
    const hasCapacity = this.#call.write(rangeChunk(this.#headers, records, end));
    if (end !== undefined) this.#call.end(null);
    else if (hasCapacity) this.#clock.setImmediate(() => this.#next());
    else this.#isWaitingForDrain = true;
  }

  #fail(error: unknown): void {
    if (!this.#isClosed) this.#call.end(toStreamError(error));
  }

  #guarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#fail(error);
    }
  }
}

/** Returns a range whose records are already chosen in chunks. */
class ResultReader implements RangeReader {
  readonly #result: StreamedRange;
  #position = 0;
  #leftBytes: number;

  constructor(result: StreamedRange) {
    this.#result = result;
    this.#leftBytes = recordFieldsSize(result.records);
  }

  next(maxBytes: number): RangeChunk | Promise<RangeChunk> {
    const { records, count, more, revision } = this.#result;
    const isStream = records instanceof RecordStream;
    const waiting = isStream ? records.prepare(maxBytes) : undefined;
    if (waiting !== undefined) {
      return waiting.then(
        () => this.next(maxBytes),
        (failure: unknown) => Promise.reject(unreadableResponseError(failure)),
      );
    }
    const chunk = new RecordList();
    while (chunk.fieldBytes < Math.min(maxBytes, this.#leftBytes)) {
      chunk.add(
        isStream ? ownCopy(records.take() as Buffer) : (records.at(this.#position++) as Buffer),
      );
    }
    this.#leftBytes -= chunk.fieldBytes;
    return { records: chunk, end: this.#leftBytes === 0 ? { count, more, revision } : undefined };
  }
}
