import { createHash, type X509Certificate } from 'node:crypto';
import type { Clock } from '../../base/clock.js';
import type { CaPool } from './ca-pool.js';
import { readCertificate } from './certificate.js';
import { findChain, type Role } from './chain.js';
import { TlsError } from './errors.js';
import { type HandshakenSocket, sentCertificates } from './sent-certificates.js';
import { type WarningLog, warnAboutToleratedFlaw } from './tolerated-flaws.js';

/**
 * Limit of remembered chains. A client that reconnects with one of them needs no signature checks.
 */
const MAX_KNOWN_CHAINS = 1024;

/** Certificates that lead to a trusted one. */
export interface Verified {
  readonly leaf: X509Certificate;
  /**
   * Serial numbers of the certificates that the peer sent. As in etcd, only these can be revoked.
   */
  readonly serials: readonly bigint[];
  /** When the whole chain is valid. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** Verifies the certificates that the other side has shown in a handshake. */
export class Verifier {
  readonly #cas: CaPool;
  readonly #role: Role;
  readonly #clock: Pick<Clock, 'unixMs'>;
  readonly #log: WarningLog | undefined;
  readonly #known = new Map<string, Verified>();

  constructor(cas: CaPool, role: Role, clock: Pick<Clock, 'unixMs'>, log?: WarningLog) {
    this.#cas = cas;
    this.#role = role;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * The other side's certificate. `check` throws to refuse it although its chain is valid.
   * @throws TlsError in Go's wording
   */
  verify(socket: HandshakenSocket, check?: (verified: Verified) => void): X509Certificate {
    const verified = this.judge(sentCertificates(socket));
    check?.(verified);
    return verified.leaf;
  }

  /**
   * Judges encoded certificates, the leaf first. As in Go, each must be readable, needed or not.
   * @throws TlsError in Go's wording
   */
  judge(sent: readonly Buffer[]): Verified {
    const unixMs = this.#clock.unixMs();
    // Each encoded certificate begins with its length, so different lists have different bytes.
    const key = createHash('sha256').update(Buffer.concat(sent)).digest('base64');
    const known = this.#known.get(key);
    if (known && known.notBeforeMs <= unixMs && unixMs <= known.notAfterMs) return known;
    try {
      const verified = this.#find(sent, unixMs);
      if (this.#known.size >= MAX_KNOWN_CHAINS) this.#known.clear();
      this.#known.set(key, verified);
      return verified;
    } catch (error) {
      if (!(error instanceof TlsError)) throw error;
      throw new TlsError(`tls: failed to verify certificate: ${error.message}`);
    }
  }

  #find(sent: readonly Buffer[], unixMs: number): Verified {
    const distinct = new Map(sent.map((der) => [der.toString('latin1'), der]));
    const certificates = [...distinct.values()].map(readCertificate);
    const [leaf, ...intermediates] = certificates;
    if (leaf === undefined) throw new TlsError('x509: no certificate');
    const [cas, role] = [this.#cas, this.#role];
    const chain = findChain({ leaf, intermediates, cas, role, unixMs });
    if (this.#log) warnAboutToleratedFlaw(chain, intermediates, this.#log);
    return {
      leaf: leaf.x509,
      serials: certificates.map(({ serial }) => serial),
      notBeforeMs: Math.max(...chain.map(({ notBeforeMs }) => notBeforeMs)),
      notAfterMs: Math.min(...chain.map(({ notAfterMs }) => notAfterMs)),
    };
  }
}
