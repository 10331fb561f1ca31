/**
 * The only place that asks Node for the certificates of the other side. Both of its ways have a fault:
 *
 * - `getPeerCertificate`, like `toLegacyObject`, ends the process on Node.js 24 and 26 if a key is on a
 *   curve without a NIST name, and loops forever if trusted CAs name each other. It is never called.
 * - `getPeerX509Certificate` never frees the issuers on Node.js 20 to 24. There it is called sparingly.
 */
import { createHash } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../base/clock.js';
import { certificateFields, ifWellFormed, parseX509 } from './certificate.js';
import { DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';

/** The tag of the other side's certificate in a session of OpenSSL (`i2d_SSL_SESSION`). */
const SESSION_PEER = 0xa3;

/** Limit of the leaves, and of the names of CAs, for which issuers are remembered. */
export const MAX_REMEMBERED = 1024;
/** While a CA changes its key, its name stands for several chains. */
const MAX_CHAINS_PER_NAME = 4;
/**
 * Limit of the memory that refused connections may leak. Each certificate counts with OpenSSL's
 * overhead.
 */
export const LOST_BYTES_PER_HOUR = 2 * 1024 * 1024;
const CERTIFICATE_OVERHEAD_BYTES = 4096;
const HOUR_MS = 3_600_000;
/**
 * The issuers of a refused leaf are not read again within this time. Otherwise its retries would
 * use up that limit.
 */
const REFUSAL_MS = 60_000;

/** Encoded certificates. */
type Certificates = readonly Buffer[];

export type HandshakenSocket = Pick<TLSSocket, 'getPeerX509Certificate'> & {
  /** OpenSSL's side of the socket. It is not documented, so a later Node.js may lack it. */
  readonly ssl?: {
    getSession?(): Buffer | undefined;
    verifyError?(): { readonly code?: string } | null;
  };
};

/**
 * The other side's own certificate. It is read from the session, which avoids both faults.
 * @throws TlsError
 */
export function leafOf(socket: HandshakenSocket): Buffer {
  const session = new DerReader(socket.ssl?.getSession?.() ?? Buffer.alloc(0)).readOptional(
    Tag.sequence,
  );
  while (session !== undefined && session.nextTag !== Tag.end) {
    if (session.nextTag === SESSION_PEER) return session.read(SESSION_PEER).bytes;
    session.read(session.nextTag);
  }
  const leaf = socket.getPeerX509Certificate();
  if (leaf === undefined) throw new TlsError('x509: no certificate');
  return leaf.raw;
}

/**
 * `tls.connect` and grpc-js call `getPeerCertificate` by themselves. On this socket it then returns
 * only the names that `tls.checkServerIdentity` needs; none if they are unreadable, so that check
 * fails.
 */
export function guardSocket(socket: TLSSocket): TLSSocket {
  const names = () => {
    const { subject = '', subjectAltName } = parseX509(leafOf(socket));
    // OpenSSL escapes both separators within values.
    const CN = subject.split(/\n| \+ /).flatMap((part) => /^CN=(.*)$/.exec(part)?.[1] ?? []);
    return { subject: CN.length === 0 ? {} : { CN }, subjectaltname: subjectAltName };
  };
  return Object.assign(socket, { getPeerCertificate: () => ifWellFormed(names)[0] ?? {} });
}

/**
 * Passes the certificates of a connection to a judge. As long as reading them has leaked no memory,
 * the judge gets those that were sent. Otherwise the judge first gets the leaf with
 *
 * 1. the issuers that it came with when it was last admitted;
 * 2. if a limit is reached, the issuers that came with other leaves of its CA.
 *
 * That is safe: issuers are public, so the owner of the leaf could have sent them.
 */
export class SentCertificates {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #byLeaf = new Map<string, Certificates>();
  readonly #byCa = new Map<string, readonly Certificates[]>();
  /**
   * The refusals of this hour. Limited by `LOST_BYTES_PER_HOUR`, and beyond it by `MAX_REMEMBERED`.
   */
  readonly #refusals = new Map<string, { readonly atMs: number; readonly issuers: Certificates }>();
  #lostBytes = 0;
  #hourEndsAtMs = 0;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** Call it once for a socket. `judge` gets the leaf first, and throws to refuse. */
  present<Verdict>(socket: HandshakenSocket, judge: (sent: Certificates) => Verdict): Verdict {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#hourEndsAtMs) this.#beginHour(nowMs);
    const leaf = leafOf(socket);
    // OpenSSL's verdict never admits a client. But it changes when issuers are missing or have
    // expired.
    const objection = socket.ssl?.verifyError?.();
    const leafKey = `${objection?.code} ${keyOf([leaf])}`;
    const caKey = `${objection?.code} ${certificateFields(leaf).issuer.hex}`;
    for (const issuers of this.#remembered(leafKey, caKey)) {
      for (const verdict of ifWellFormed(() => judge([leaf, ...issuers]))) return verdict;
    }
    const refusal = this.#refusals.get(leafKey);
    if (refusal && (this.#isSpent || nowMs < refusal.atMs + REFUSAL_MS)) {
      return judge([leaf, ...refusal.issuers]);
    }
    // Other clients must not be able to lock out one that OpenSSL would admit.
    const isLikely = objection === null && this.#refusals.size < MAX_REMEMBERED;
    if (this.#isSpent && !isLikely) return judge([leaf]);
    const { issuers, lostBytes } = readIssuers(socket);
    if (lostBytes === 0) return judge([leaf, ...issuers]);
    try {
      const verdict = judge([leaf, ...issuers]);
      this.#remember(leafKey, caKey, issuers);
      return verdict;
    } catch (error) {
      this.#lostBytes += lostBytes;
      this.#refusals.set(leafKey, { atMs: nowMs, issuers });
      throw error;
    }
  }

  get #isSpent(): boolean {
    return this.#lostBytes >= LOST_BYTES_PER_HOUR;
  }

  #beginHour(nowMs: number): void {
    this.#hourEndsAtMs = nowMs + HOUR_MS;
    this.#lostBytes = 0;
    this.#refusals.clear();
  }

  *#remembered(leafKey: string, caKey: string): Generator<Certificates> {
    const own = this.#byLeaf.get(leafKey);
    if (own !== undefined) yield own;
    const isAtLimit = this.#isSpent || this.#byLeaf.size >= MAX_REMEMBERED;
    if (isAtLimit) yield* this.#byCa.get(caKey) ?? [];
  }

  #remember(leafKey: string, caKey: string, issuers: Certificates): void {
    const chains = this.#byCa.get(caKey) ?? [];
    const key = keyOf(issuers);
    const same = chains.find((chain) => keyOf(chain) === key);
    if (this.#byLeaf.size < MAX_REMEMBERED) this.#byLeaf.set(leafKey, same ?? issuers);
    if (same !== undefined) return;
    if (this.#byCa.size >= MAX_REMEMBERED) this.#byCa.clear();
    this.#byCa.set(caKey, [issuers, ...chains].slice(0, MAX_CHAINS_PER_NAME));
  }
}

/** Each encoded certificate begins with its length, so different lists have different bytes. */
export const keyOf = (certificates: Certificates): string =>
  createHash('sha256').update(Buffer.concat(certificates)).digest('base64');

function readIssuers(socket: HandshakenSocket): { issuers: Certificates; lostBytes: number } {
  const first = () => socket.getPeerX509Certificate()?.issuerCertificate;
  const issuers: Buffer[] = [];
  for (let next = first(); next; next = next.issuerCertificate) issuers.push(next.raw);
  // A Node.js that leaks the issuers removes them from the connection, so a second call does not
  // return them.
  const lost = issuers.length > 0 && first() === undefined ? issuers : [];
  const lostBytes = lost.reduce((sum, { length }) => sum + length + CERTIFICATE_OVERHEAD_BYTES, 0);
  return { issuers, lostBytes };
}
