/** `POST /kvorum/link` is answered with its own body, whose first byte then says whether the member can store entries. */
import { createHash } from 'node:crypto';

export const LINK_PATH = '/kvorum/link';

/**
 * Larger than a jumbo frame, and as large as a TLS record, which must arrive whole before the receiver sees any of it.
 */
const BODY_BYTES = 16 * 1024;

/** The body is pseudo-random, so that a tunnel cannot compress it. */
export const linkTestBody = (): Buffer =>
  createHash('shake256', { outputLength: BODY_BYTES }).digest();

export const linkTestAnswer = (body: Buffer, canStore: boolean): Buffer =>
  Buffer.concat([Buffer.of(Number(canStore)), body.subarray(1)]);
