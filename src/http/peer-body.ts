import type { IncomingMessage, ServerResponse } from 'node:http';
import { sendText } from './answers.js';

/** Requests between members are much smaller; longer bodies are refused. */
const MAX_BODY_BYTES = 64 * 1024;
/** How long an incomplete body may pause. */
const IDLE_TIMEOUT_MS = 5000;

/**
 * Reads the body of a request and passes it to the callback. Bodies that are too long or incomplete are
 * refused here.
 */
export function withBody(
  request: IncomingMessage,
  response: ServerResponse,
  take: (body: Buffer) => void,
): void {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  let isRefused = false;
  request.setTimeout(IDLE_TIMEOUT_MS, () => {
    if (!request.complete) request.destroy();
  });
  request.on('data', (chunk: Buffer) => {
    if (isRefused) return;
    sizeBytes += chunk.length;
    if (sizeBytes <= MAX_BODY_BYTES) {
      chunks.push(chunk);
      return;
    }
    isRefused = true;
    chunks.length = 0;
    // Close the connection instead of reading the rest.
    response.setHeader('Connection', 'close');
    sendText(response, 413, 'request body too large\n');
    request.resume();
  });
  request.once('end', () => {
    if (isRefused) return;
    // The socket's timer would also cut off an answer that takes long to prepare, or to cross a slow link.
    request.setTimeout(0);
    take(Buffer.concat(chunks, sizeBytes));
  });
  // The connection is closed, so no response is possible.
  request.once('error', () => {});
}
