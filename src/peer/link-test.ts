/** `POST /kvorum/link` is answered with its own body, whose first byte then says whether the member can store entries. */
import { createHash } from 'node:crypto';

export const LINK_PATH = '/kvorum/link';

/** More than a jumbo frame, and as much as TLS holds back before a receiver sees any progress. */
const BODY_BYTES = 16 * 1024;

/** A tunnel cannot compress it. */
export const linkTestBody = (): Buffer =>
  createHash('shake256', { outputLength: BODY_BYTES }).digest();

export const linkTestAnswer = (body: Buffer, canStore: boolean): Buffer =>
  Buffer.concat([Buffer.of(Number(canStore)), body.subarray(1)]);
