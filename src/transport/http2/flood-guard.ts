import { TokenBucket } from '../../base/token-bucket.js';
import type { Http2Limits } from './limits.js';
import { ConnectionError, ErrorCode } from './protocol.js';
import type { Sender } from './sender.js';

/**
 * For each frame that the server sends, the client may send this many frames without content (window
 * updates).
 */
const EARNED_PER_FRAME_SENT = 4;

/** A SETTINGS frame that changes the windows of this many streams counts as an additional one. */
const STREAMS_PER_SETTINGS = 2500;

/**
 * Limits the rate of frames that cost the server much and the client little. A client that exceeds a limit is
 * disconnected.
 */
export class FloodGuard {
  readonly #sender: Sender;
  readonly #nowMs: () => number;
  readonly #resetBurst: number;
  readonly #resets: TokenBucket;
  readonly #idleFrames: TokenBucket;
  readonly #settings: TokenBucket;
  readonly #unpackedBytes: TokenBucket;
  #creditedFrames = 0;

  constructor(limits: Http2Limits, sender: Sender, nowMs: () => number) {
    const now = nowMs();
    this.#sender = sender;
    this.#nowMs = nowMs;
    this.#resetBurst = limits.resetBurst;
    this.#resets = new TokenBucket(limits.resetBurst, limits.resetsPerSecond, now);
    this.#idleFrames = new TokenBucket(limits.idleFrameBurst, limits.idleFramesPerSecond, now);
    this.#unpackedBytes = new TokenBucket(
      limits.unpackedBurstBytes,
      limits.unpackedBytesPerSecond,
      now,
    );
    this.#settings = new TokenBucket(limits.settingsBurst, limits.settingsPerSecond, now);
  }

  /**
   * Counts a stream that was reset before it was answered, by the client or because of the client's error. It
   * has caused work for nothing (CVE-2023-44487, CVE-2025-8671).
   */
  countReset(): void {
    if (!this.#resets.take(this.#nowMs)) throw excessiveLoad('too many resets');
  }

  /**
   * Counts a stream that the client has reset before it was answered. A client may cancel everything that it
   * has open, for example because one of many related calls has failed. So the most streams that were open at
   * a reset are allowed in addition, but only once: opening and resetting streams in turn earns nothing.
   */
  countCancel(openStreams: number): void {
    this.#resets.raiseBurst(this.#resetBurst + openStreams);
    this.countReset();
  }

  countSettings(): void {
    if (!this.#settings.take(this.#nowMs)) throw excessiveLoad('too many SETTINGS');
  }

  /**
   * Counts a SETTINGS frame that has changed the windows of all streams, which is much work for a small
   * frame.
   */
  countWindowChange(streams: number): void {
    this.#settings.spend(Math.floor(streams / STREAMS_PER_SETTINGS));
  }

  /** Whether more compressed messages may be decompressed: a kilobyte can expand to a megabyte. */
  get mayUnpack(): boolean {
    return this.#unpackedBytes.hasToken(this.#nowMs);
  }

  countUnpacked(bytes: number): void {
    this.#unpackedBytes.spend(bytes);
  }

  /** Counts a frame without content. Frames sent to the client since the last one allow it some more. */
  countIdleFrame(): void {
    const framesSent = this.#sender.framesSent;
    if (framesSent > this.#creditedFrames) {
      this.#idleFrames.earn((framesSent - this.#creditedFrames) * EARNED_PER_FRAME_SENT);
      this.#creditedFrames = framesSent;
    }
    if (!this.#idleFrames.take(this.#nowMs)) throw excessiveLoad('too many empty frames');
  }
}

/** The client causes more work than any normal client. */
export function excessiveLoad(message: string): ConnectionError {
  return new ConnectionError(ErrorCode.enhanceYourCalm, message);
}
