/** Builds the frames of Kubernetes' storage compression, also wrong ones, without the code under test. */
import { readFileSync } from 'node:fs';
import { deflateRawSync } from 'node:zlib';
import { crc32c } from '../../../src/base/crc32c.js';
import { testDataPath } from '../../support/repository.js';
import { varint } from './wire.js';

export function frame(algorithm: number, ...body: Buffer[]): Buffer {
  const head = Buffer.from([...Buffer.from('\0k8s'), algorithm]);
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32c(Buffer.concat([head, ...body])));
  return Buffer.concat([head, checksum, ...body]);
}

export const deflated = (plain: Buffer, { level = 9, sizeBytes = plain.length } = {}): Buffer =>
  frame(1, Buffer.from(varint(sizeBytes)), deflateRawSync(plain, { level }));

const RECORDED: Record<string, { plain: string; stored: string }> = JSON.parse(
  readFileSync(testDataPath('kubernetes', 'compressed.json'), 'utf8'),
);

/** An object, and what Kubernetes' own code has made of it. */
export function recorded(name: string): { readonly plain: Buffer; readonly stored: Buffer } {
  const found = RECORDED[name];
  if (found === undefined) throw new Error(`no recording of ${name}`);
  return { plain: Buffer.from(found.plain, 'base64'), stored: Buffer.from(found.stored, 'base64') };
}
