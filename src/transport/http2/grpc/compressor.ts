import { createGzip, type Gzip, gzipSync } from 'node:zlib';
import type { Clock } from '../../../base/clock.js';
import { knob } from '../../../base/knob.js';
import { bytesOf, fetchBytes, type Message, supplyOf } from '../../handler.js';

/** Shorter messages are sent as they are, which each message may be: they fit a packet anyway. */
export const MIN_COMPRESSED_BYTES = knob('compressor.MIN_COMPRESSED_BYTES', 1024, [16]);
/** Longer messages are compressed in the thread pool. */
const MAX_SHORT_BYTES = knob('compressor.MAX_SHORT_BYTES', 32 * 1024, [100]);
/** How much of the short ones is compressed in one turn of the event loop: about 2 ms. */
const TURN_BYTES = knob('compressor.TURN_BYTES', 64 * 1024, [100]);
const TURN_MS = 2;
/** Waiting messages get as much time as other work has taken meanwhile, but no more than this. */
const MAX_SHARE_MS = knob('compressor.MAX_SHARE_MS', 20, [0]);
/** Setting zlib up costs as much as compressing this. */
const SETUP_BYTES = 2 * 1024;
/** Long messages take turns, with a part of this size each. */
const PART_BYTES = knob('compressor.PART_BYTES', 256 * 1024, [1000]);
/** Limit of the messages of several parts that are begun; zlib needs 256 KiB for each. */
const MAX_BEGUN = knob('compressor.MAX_BEGUN', 16, [1]);

/** A message that waits for its compression. */
export interface Compression {
  readonly message: Message;
  /** Gets the result in a later turn; undefined if zlib or the message's supply has failed. */
  readonly done: (compressed: Buffer | undefined) => void;
}

type CompressorClock = Pick<Clock, 'setImmediate' | 'nowMs' | 'idleMs'>;

interface Progress {
  readonly gzip: Gzip;
  readonly output: Buffer[];
  offset: number;
}

/**
 * Compresses the responses of all connections with gzip, without holding up the event loop. It uses
 * one thread of the pool at a time, because the WAL and LevelDB need the others. Each stream has at
 * most one message here.
 *
 * A fixed amount for each turn, or for each trip to the pool, would fall behind whenever turns are
 * long. So other work earns the waiting messages a share of the event loop's time.
 */
export class Compressor {
  readonly #clock: CompressorClock;
  readonly #short = new Set<Compression>();
  /** In the order of their turns. */
  readonly #long = new Set<Compression>();
  /** Long ones that wait until fewer are begun. */
  readonly #postponed = new Set<Compression>();
  readonly #begun = new Map<Compression, Progress>();
  #bytesInTurn = 0;
  /** When a short message was last compressed. */
  #compressedAtMs = 0;
  #isPoolBusy = false;

  constructor(clock: CompressorClock) {
    this.#clock = clock;
  }

  /** The result at once, if the message is short and this turn has time left. */
  compressNow(message: Message): Buffer | undefined {
    if (isLong(message) || this.#bytesInTurn >= TURN_BYTES.value) return undefined;
    return this.#compressShort(message);
  }

  /** For a message that `compressNow` has not taken. */
  add(compression: Compression): void {
    (isLong(compression.message) ? this.#long : this.#short).add(compression);
    this.#nextPart();
  }

  /** Its `done` will not be called. */
  cancel(compression: Compression): void {
    for (const waiting of [this.#short, this.#long, this.#postponed]) waiting.delete(compression);
    this.#release(compression);
    this.#nextPart();
  }

  #compressShort(message: Message): Buffer {
    if (this.#bytesInTurn === 0) this.#clock.setImmediate(() => this.#beginTurn());
    this.#bytesInTurn += SETUP_BYTES + message.length;
    const compressed = gzipSync(bytesOf(message));
    this.#compressedAtMs = this.#clock.nowMs();
    return compressed;
  }

  #beginTurn(): void {
    const otherMs = this.#clock.nowMs() - this.#compressedAtMs;
    const maxBytes = Math.max(TURN_BYTES.value, shareBytes(otherMs));
    this.#bytesInTurn = 0;
    for (const compression of this.#short) {
      if (this.#bytesInTurn >= maxBytes) return;
      this.#short.delete(compression);
      compression.done(this.#compressShort(compression.message));
    }
  }

  /** Compresses the next long messages without the pool, while they are one part in memory and fit into `leftBytes`. */
  #catchUp(leftBytes: number): void {
    for (const compression of this.#long) {
      const { message, done } = compression;
      const costBytes = SETUP_BYTES + message.length;
      const needsPool = message.length > PART_BYTES.value || supplyOf(message) !== undefined;
      if (needsPool || costBytes > leftBytes) return;
      leftBytes -= costBytes;
      this.#long.delete(compression);
      done(gzipSync(bytesOf(message)));
    }
  }

  get #busyMs(): number {
    return this.#clock.nowMs() - this.#clock.idleMs();
  }

  #nextPart(): void {
    const [next] = this.#postponed;
    if (next !== undefined && this.#begun.size < MAX_BEGUN.value) {
      this.#postponed.delete(next);
      this.#long.add(next);
    }
    for (const compression of this.#long) {
      if (this.#isPoolBusy) return;
      this.#long.delete(compression);
      const mayBegin =
        this.#begun.size < MAX_BEGUN.value || compression.message.length <= PART_BYTES.value;
      if (!mayBegin && !this.#begun.has(compression)) {
        this.#postponed.add(compression);
        continue;
      }
      this.#isPoolBusy = true;
      const busyBeforeMs = this.#busyMs;
      void this.#compressPart(compression).then(() => {
        this.#catchUp(shareBytes(this.#busyMs - busyBeforeMs));
        this.#isPoolBusy = false;
        this.#nextPart();
      });
    }
  }

  async #compressPart(compression: Compression): Promise<void> {
    const { message, done } = compression;
    const progress = this.#begun.getOrInsertComputed(compression, begin);
    const isWritten = await writePart(progress, message).catch(() => false);
    if (!this.#begun.has(compression)) return;
    if (isWritten && progress.offset < message.length) {
      this.#long.add(compression);
      return;
    }
    this.#release(compression);
    done(isWritten ? Buffer.concat(progress.output) : undefined);
  }

  #release(compression: Compression): void {
    this.#begun.get(compression)?.gzip.destroy();
    this.#begun.delete(compression);
  }
}

const shareBytes = (otherMs: number): number =>
  (Math.min(otherMs, MAX_SHARE_MS.value) / TURN_MS) * TURN_BYTES.value;

const isLong = (message: Message): boolean =>
  message.length > MAX_SHORT_BYTES.value || supplyOf(message) !== undefined;

function begin(): Progress {
  const output: Buffer[] = [];
  const gzip = createGzip({ chunkSize: 64 * 1024 });
  // An error is followed by `close`, for which `writePart` listens.
  gzip.on('data', (bytes: Buffer) => output.push(bytes)).on('error', () => {});
  return { gzip, output, offset: 0 };
}

/** Resolves with whether zlib has taken the next part; after the last one, with whether all has come out. */
async function writePart(progress: Progress, message: Message): Promise<boolean> {
  const { gzip, offset } = progress;
  const count = Math.min(PART_BYTES.value, message.length - offset);
  const part = Buffer.isBuffer(message)
    ? message.subarray(offset, offset + count)
    : await fetchBytes(message, count);
  progress.offset += count;
  if (gzip.destroyed) return false;
  return new Promise((resolve) => {
    const onClose = (): void => resolve(gzip.readableEnded);
    gzip.once('close', onClose);
    if (progress.offset === message.length) gzip.end(part);
    else {
      gzip.write(part, (error) => {
        gzip.off('close', onClose);
        resolve(!error);
      });
    }
  });
}
