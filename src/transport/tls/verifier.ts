import { createHash, type X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { Clock } from '../../base/clock.js';
import type { Authorities } from './authorities.js';
import { type Certificate, ifWellFormed, parseX509, readCertificate } from './certificate.js';
import { findChain, MAX_SIGNATURE_CHECKS, type Role } from './chain.js';
import { TlsError } from './errors.js';

/** Limit of the chains that are remembered, so that a client who comes back costs no signatures. */
const MAX_KNOWN_CHAINS = 1024;

/**
 * Node never frees the issuers that `getPeerX509Certificate` returns. So strangers may cause only so
 * many bytes of them in an hour, each certificate counted with what OpenSSL adds to it.
 */
const LOST_BYTES_PER_HOUR = 2 * 1024 * 1024;
const CERTIFICATE_OVERHEAD_BYTES = 4096;
const HOUR_MS = 3_600_000;
/** So long the same stranger is not looked at in full again, or its retries would use that up. */
const STRANGER_MS = 60_000;

/** The certificate of the other side, its issuers, and last the trusted one. */
export type Chain = readonly [Certificate, ...Certificate[]];

/**
 * Verifies the certificates that the other side has shown in a handshake. It takes the cheapest way
 * to them that leads to a chain:
 *
 * 1. the leaf alone, if it is known to have a trusted issuer;
 * 2. the issuers that Node links to the leaf, which are all of them in an ordinary chain;
 * 3. all that were sent: there may be several ways up, or an unusual order.
 */
export class Verifier {
  readonly authorities: Authorities;
  readonly #role: Role;
  readonly #clock: Pick<Clock, 'unixMs' | 'nowMs'>;
  readonly #known = new Map<string, Chain>();
  /** When they were last looked at in full. Limited by `LOST_BYTES_PER_HOUR`. */
  readonly #strangers = new Map<string, number>();
  #lostBytes = 0;
  #hourEndsAtMs = 0;

  constructor(authorities: Authorities, role: Role, clock: Pick<Clock, 'unixMs' | 'nowMs'>) {
    this.authorities = authorities;
    this.#role = role;
    this.#clock = clock;
  }

  /** @throws TlsError in Go's wording */
  verify(socket: TLSSocket): Chain {
    try {
      return this.#chainOf(socket);
    } catch (error) {
      const reason = error instanceof TlsError ? error.message : 'x509: malformed certificate';
      throw new TlsError(`tls: failed to verify certificate: ${reason}`);
    }
  }

  #chainOf(socket: TLSSocket): Chain {
    const leafKey = keyOf([socket.getPeerCertificate().raw]);
    const direct = this.#recall(leafKey);
    if (direct !== undefined) return direct;
    const linked = linkedCertificates(socket);
    const key = keyOf(linked);
    let chain = this.#recall(key);
    if (chain !== undefined) return chain;
    try {
      chain = this.#find(linked.map(parseX509));
    } catch (error) {
      if (!this.#mayLookInFull(key)) throw error;
      chain = this.#findInFull(socket, key);
    }
    if (this.#known.size >= MAX_KNOWN_CHAINS) this.#known.clear();
    this.#known.set(chain.length <= 2 ? leafKey : key, chain);
    return chain;
  }

  #recall(key: string): Chain | undefined {
    const chain = this.#known.get(key);
    const nowMs = this.#clock.unixMs();
    const isValid = chain?.every((link) => link.notBeforeMs <= nowMs && nowMs <= link.notAfterMs);
    return isValid === true ? chain : undefined;
  }

  #find(certificates: readonly X509Certificate[]): Chain {
    const [first, ...others] = certificates.slice(0, MAX_SIGNATURE_CHECKS);
    if (first === undefined) throw new TlsError('x509: no certificate');
    const leaf = readCertificate(first);
    const [, ...issuers] = findChain({
      leaf,
      intermediates: others.flatMap((other) => ifWellFormed(() => readCertificate(other))),
      authorities: this.authorities,
      role: this.#role,
      unixMs: this.#clock.unixMs(),
    });
    return [leaf, ...issuers];
  }

  #mayLookInFull(key: string): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs >= this.#hourEndsAtMs) {
      this.#hourEndsAtMs = nowMs + HOUR_MS;
      this.#lostBytes = 0;
      this.#strangers.clear();
    }
    const isRecent = nowMs < (this.#strangers.get(key) ?? -Infinity) + STRANGER_MS;
    return !isRecent && this.#lostBytes < LOST_BYTES_PER_HOUR;
  }

  #findInFull(socket: TLSSocket, key: string): Chain {
    const sent = sentCertificates(socket);
    try {
      return this.#find(sent);
    } catch (error) {
      for (const { raw } of sent.slice(1)) {
        this.#lostBytes += raw.length + CERTIFICATE_OVERHEAD_BYTES;
        this.#strangers.set(key, this.#clock.nowMs());
      }
      throw error;
    }
  }
}

/** Each encoded certificate begins with its length, so different lists have different bytes. */
const keyOf = (certificates: readonly Buffer[]): string =>
  createHash('sha256').update(Buffer.concat(certificates)).digest('base64');

function linkedCertificates(socket: TLSSocket): Buffer[] {
  const linked = new Set<DetailedPeerCertificate>([socket.getPeerCertificate(true)]);
  for (const { issuerCertificate } of linked) if (issuerCertificate) linked.add(issuerCertificate);
  return [...linked].map(({ raw }) => raw);
}

const sentBySocket = new WeakMap<TLSSocket, readonly X509Certificate[]>();

/** The certificates that the other side has sent, its own first. Node tells them only once. */
export function sentCertificates(socket: TLSSocket): readonly X509Certificate[] {
  const known = sentBySocket.get(socket);
  if (known !== undefined) return known;
  const sent: X509Certificate[] = [];
  for (let next = socket.getPeerX509Certificate(); next; next = next.issuerCertificate) {
    sent.push(next);
  }
  sentBySocket.set(socket, sent);
  return sent;
}
