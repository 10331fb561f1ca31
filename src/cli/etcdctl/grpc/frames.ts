import { GrpcCode } from '../../../base/errors.js';
import { goQuote } from '../../../base/go/text.js';
import { CallError } from './status.js';

const PREFIX_BYTES = 5;

/** Adds gRPC's prefix to a message: a zero byte (not compressed) and the length. */
export function frameMessage(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, PREFIX_BYTES);
  return frame;
}

/** Splits the bytes of a stream into messages. */
export class MessageReader {
  /** The `grpc-encoding` of the answer; compressed messages are not asked for, and not understood. */
  encoding = 'identity';
  readonly #maxBytes: number;
  #chunks: Buffer[] = [];
  #sizeBytes = 0;

  /** `maxBytes`: size limit of a message. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Whether a message has begun that is not complete. */
  get isMidway(): boolean {
    return this.#sizeBytes > 0;
  }

  /** Returns the messages that are complete with `chunk`. Throws CallError. */
  push(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#sizeBytes += chunk.length;
    const messages: Buffer[] = [];
    while (this.#sizeBytes >= PREFIX_BYTES) {
      const head = this.#gather(PREFIX_BYTES);
      const lengthBytes = head.readUInt32BE(1);
      if (head[0] !== 0) throw new CallError(GrpcCode.internal, this.#compressionProblem());
      if (lengthBytes > this.#maxBytes) {
        const sizes = `(${lengthBytes} vs. ${this.#maxBytes})`;
        const text = `grpc: received message larger than max ${sizes}`;
        throw new CallError(GrpcCode.resourceExhausted, text);
      }
      const frameBytes = PREFIX_BYTES + lengthBytes;
      if (this.#sizeBytes < frameBytes) break;
      const frame = this.#gather(frameBytes);
      messages.push(frame.subarray(PREFIX_BYTES, frameBytes));
      this.#chunks = [frame.subarray(frameBytes)];
      this.#sizeBytes -= frameBytes;
    }
    return messages;
  }

  #compressionProblem(): string {
    return this.encoding === 'identity'
      ? 'grpc: compressed flag set with identity or empty encoding'
      : `grpc: Decompressor is not installed for grpc-encoding ${goQuote(this.encoding)}`;
  }

  /** Returns one buffer of at least `sizeBytes`; joins chunks only if the first one is too short. */
  #gather(sizeBytes: number): Buffer {
    const [first] = this.#chunks;
    if (first !== undefined && first.length >= sizeBytes) return first;
    const all = Buffer.concat(this.#chunks);
    this.#chunks = [all];
    return all;
  }
}
