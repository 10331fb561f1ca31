import { write, writeSync } from 'node:fs';
import { bytesOfText } from '../base/byte-text.js';

/**
 * Writes to stdout. If the reader closes the pipe early, as `head` does, the rest is dropped and the program
 * continues.
 */
export function writeOutput(bytes: Uint8Array | string): void {
  const { stdout } = process;
  if (!stdout.listeners('error').includes(ignoreClosedPipe)) stdout.on('error', ignoreClosedPipe);
  stdout.write(bytes);
}

function ignoreClosedPipe(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error;
}

/**
 * Writes to stderr. A server must not end when nobody reads its messages any more, for example because the user who
 * started it on a terminal has logged out.
 */
export function writeMessage(text: string): void {
  const { stderr } = process;
  if (!stderr.listeners('error').includes(ignore)) stderr.on('error', ignore);
  stderr.write(text);
}

function ignore(): void {}

const STDOUT = 1;
/** How a shell shows that a program was ended by SIGPIPE, which Node ignores. */
const ENDED_BY_CLOSED_PIPE = 128 + 13;
/** Node refuses a write of 2 GiB. */
const MAX_WRITE_BYTES = 2 ** 30;
const FULL_PIPE_PAUSE_MS = 1;
const pause = new Int32Array(new SharedArrayBuffer(4));

/**
 * Writes to stdout and returns when all of it is written, so that the program may exit then. Without Node's stream:
 * opening it takes 2 ms. If the reader has closed the pipe, nobody wants to know more, and the program ends.
 * @throws Error if the disk is full
 */
export function writeFully(text: Uint8Array | string): void {
  const bytes = typeof text === 'string' ? bytesOfText(text) : text;
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(STDOUT, bytes, at, Math.min(bytes.length - at, MAX_WRITE_BYTES));
    } catch (error) {
      endUnlessFull(error);
      // The pipe is full and non-blocking.
      Atomics.wait(pause, 0, 0, FULL_PIPE_PAUSE_MS);
    }
  }
}

let isWriting = false;

/**
 * Writes to stdout, but never makes the program wait: what comes while the reader is behind is dropped. For programs
 * that have more important things to do than to report them.
 */
export function writeOrDrop(text: Uint8Array | string): void {
  if (isWriting) return;
  isWriting = true;
  const bytes = typeof text === 'string' ? bytesOfText(text) : text;
  write(STDOUT, bytes, (error) => {
    isWriting = false;
    if (error !== null) endUnlessFull(error);
  });
}

/** Ends the program if the reader has closed the pipe; throws the error unless the pipe is only full. */
function endUnlessFull(error: unknown): void {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  if (code === 'EPIPE') process.exit(ENDED_BY_CLOSED_PIPE);
  if (code !== 'EAGAIN') throw error;
}
