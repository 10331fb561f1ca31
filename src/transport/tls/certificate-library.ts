import { createRequire } from 'node:module';

/** scripts/bundle-programs.mjs makes it. */
const BUNDLE = '../../../programs/certificates.cjs';

interface CertificateLibrary {
  readonly AsnConvert: typeof import('@peculiar/asn1-schema').AsnConvert;
  readonly OctetString: typeof import('@peculiar/asn1-schema').OctetString;
  readonly x509: typeof import('@peculiar/asn1-x509');
}

/**
 * Reads and writes certificates. Loaded on first use, because most members use
 * certificate files created elsewhere.
 */
export function certificateLibrary(): CertificateLibrary {
  return createRequire(import.meta.url)(BUNDLE);
}

export const asBuffer = (bytes: ArrayBuffer): Buffer => Buffer.from(bytes);

export const asArrayBuffer = (bytes: Buffer): ArrayBuffer => new Uint8Array(bytes).buffer;
