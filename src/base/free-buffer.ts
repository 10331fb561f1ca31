import { knob } from './knob.js';

/** A shorter buffer is not worth the call. */
const MIN_FREED_BYTES = knob('free-buffer.MIN_FREED_BYTES', 2048, [32]);
/** If a buffer leaves more of its underlying memory unused, other buffers may share that memory. */
const MAX_HEADER_BYTES = 16;

/**
 * Frees the memory of a buffer that nobody else has, and leaves it empty.
 *
 * V8 answers each 64 MiB of dead buffers with a full collection. This saves a long list a tenth of its CPU time.
 */
export function freeBuffer(bytes: Buffer): void {
  if (bytes.length < MIN_FREED_BYTES.value) return;
  const memory: ArrayBufferLike & Partial<Pick<ArrayBuffer, 'transfer'>> = bytes.buffer;
  if (memory.byteLength - bytes.length <= MAX_HEADER_BYTES) memory.transfer?.(0);
}

/**
 * The first freed buffer of a process makes V8 discard all optimized code that reads buffers: 200 functions in the
 * first list from disk. At the start there is none to lose.
 */
export function prepareToFreeBuffers(): void {
  freeBuffer(Buffer.allocUnsafeSlow(MIN_FREED_BYTES.value));
}

/** A copy that may be freed. One by `Buffer.from` may lie in Node's pool. */
export function ownCopy(bytes: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
