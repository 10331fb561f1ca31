/** The bodies of objects, on their way to the SDK and from it. */

import { createHash } from 'node:crypto';
import type { FileContent } from '../storage.js';
import { ForeignAnswerError } from './answers.js';
import { WholeBody } from './http.js';

/** What the SDK needs to send bytes. Buckets with Object Lock insist on the checksum. */
export interface Payload {
  readonly Body: Buffer;
  readonly ContentMD5: string;
}

export const payloadOf = (bytes: Buffer): Payload => ({
  Body: bytes,
  ContentMD5: createHash('md5').update(bytes).digest('base64'),
});

/**
 * Splits the content into at least one part. Each block is hashed as it comes, to keep turns short.
 */
export async function* partsOf(content: FileContent, partBytes: number): AsyncGenerator<Payload> {
  let blocks: Buffer[] = [];
  let waitingBytes = 0;
  let md5 = createHash('md5');
  const take = (): Payload => {
    const part = { Body: Buffer.concat(blocks), ContentMD5: md5.digest('base64') };
    [blocks, waitingBytes, md5] = [[], 0, createHash('md5')];
    return part;
  };
  for await (const block of content) {
    for (let start = 0; start < block.length;) {
      if (waitingBytes === partBytes) yield take();
      const fitting = block.subarray(start, start + partBytes - waitingBytes);
      blocks.push(fitting);
      md5.update(fitting);
      waitingBytes += fitting.length;
      start += fitting.length;
    }
  }
  yield take();
}

/** @throws ForeignAnswerError without one: S3 gives an ETag for all that it has stored */
export function etagOf({ ETag }: { readonly ETag?: string | undefined }): string {
  if (!ETag) throw new ForeignAnswerError('it has no ETag');
  return ETag;
}

export function bytesOf({ Body }: { readonly Body?: unknown }): Buffer {
  if (!(Body instanceof WholeBody)) throw new ForeignAnswerError('it has no body');
  return Body.bytes;
}
