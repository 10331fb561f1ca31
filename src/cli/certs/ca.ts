import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  type X509Certificate,
} from 'node:crypto';
import { errorText } from '../../base/errors.js';
import {
  type CertificateRequest,
  certificateNames,
  checkIssued,
  readKeyPair,
  signAgain,
  signCertificate,
  type Validity,
} from '../../transport/index.js';
import { canonicalHost, MEMBER_COMMON_NAME, type Subject } from './subjects.js';

const DAY_MS = 24 * 3600 * 1000;
/** Certificates begin this early, for machines whose clock is behind or set to the wrong zone. */
const CLOCK_SKEW_MS = DAY_MS;
/** A CA lasts this long, unless its certificates are to last longer. */
const CA_DAYS = 3650;

const DEFAULT_DAYS = 365;
/** X.509 has no later time. It stands for "never expires" (RFC 5280 §4.1.2.5). */
const LAST_UNIX_MS = Date.UTC(9999, 11, 31, 23, 59, 59);

/** When this command signs certificates, and how long they are valid. */
export interface Term {
  readonly unixMs: number;
  /** Without it, a certificate keeps its lifetime, and a new one lasts a year. */
  readonly days: number | undefined;
}

export const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

const lifetimeDaysOf = (certificate: X509Certificate): number =>
  (endOf(certificate) - Date.parse(certificate.validFrom) - CLOCK_SKEW_MS) / DAY_MS;

/**
 * The lifetime of the certificate that replaces `old`. One that was cut short by the end of its CA
 * does not show what was asked for, and gets at least the default. `cas` may have signed it.
 */
export function daysAfter(old: X509Certificate, cas: readonly X509Certificate[]): number {
  const days = lifetimeDaysOf(old);
  const wasCut = !Number.isInteger(days) || cas.some((ca) => endOf(ca) === endOf(old));
  return Math.max(Math.ceil(days), wasCut ? DEFAULT_DAYS : 1);
}

/** Renewals of a CA have its name and key. */
export const isSameCa = (one: X509Certificate, other: X509Certificate): boolean =>
  one.subject === other.subject && one.publicKey.equals(other.publicKey);

/** A certificate to replace. */
export interface Predecessor {
  readonly certificate: X509Certificate;
  /** See {@link daysAfter}. */
  readonly days: number;
}

export function hostsOf(certificate: X509Certificate): string[] {
  const { dnsNames, ipAddresses } = certificateNames(certificate);
  return [...dnsNames, ...ipAddresses.map(canonicalHost)];
}

export function subjectOf({
  kind,
  name,
}: Pick<Subject, 'kind' | 'name'>): CertificateRequest['subject'] {
  if (kind === 'member') return { OU: name, CN: MEMBER_COMMON_NAME };
  return kind === 'client' ? { CN: name } : { OU: name };
}

const validityOf = (unixMs: number, days: number): Validity => ({
  notBeforeMs: unixMs - CLOCK_SKEW_MS,
  notAfterMs: Math.min(unixMs + days * DAY_MS, LAST_UNIX_MS),
});

/** The old certificate may come from a machine whose clock was ahead. */
const noShorterThan = (old: X509Certificate, validity: Validity): Validity => ({
  ...validity,
  notAfterMs: Math.max(validity.notAfterMs, endOf(old)),
});

/** A CA with its key. */
export class Ca {
  readonly certificate: X509Certificate;
  /** The other certificates in its file: its issuers, or CAs that are trusted too. */
  readonly #others: readonly X509Certificate[];
  readonly #key: KeyObject;
  readonly #term: Term;

  private constructor(
    certificate: X509Certificate,
    others: readonly X509Certificate[],
    key: KeyObject,
    term: Term,
  ) {
    this.certificate = certificate;
    this.#others = others;
    this.#key = key;
    this.#term = term;
  }

  static create(key: KeyObject, term: Term): Ca {
    const publicKey = createPublicKey(key);
    // The name is derived from the key. So different CAs have different names, and two runs with
    // the same key choose the same name.
    const hash = createHash('sha256').update(publicKey.export({ format: 'der', type: 'spki' }));
    const request: CertificateRequest = {
      subject: { CN: `kvorum CA ${hash.digest('hex').slice(0, 8)}` },
      publicKey,
      isCa: true,
      keyUsages: ['digitalSignature', 'keyCertSign', 'cRLSign'],
      extendedUsages: [],
      hosts: [],
      ...validityOf(term.unixMs, Math.max(CA_DAYS, term.days ?? 0)),
    };
    return new Ca(signCertificate(request, key), [], key, term);
  }

  /** @throws TlsError */
  static read(certFile: string, keyFile: string, term: Term): Ca {
    const { leaf, chain, key } = readKeyPair(certFile, keyFile);
    return new Ca(leaf, chain.slice(1), createPrivateKey(key), term);
  }

  /** The content of its file. */
  get all(): X509Certificate[] {
    return [this.certificate, ...this.#others];
  }

  /** Whether this is the CA or another one in its file, with whatever dates. */
  includes(certificate: X509Certificate): boolean {
    return this.all.some((each) => isSameCa(each, certificate));
  }

  get isSelfSigned(): boolean {
    return this.certificate.verify(this.certificate.publicKey);
  }

  /**
   * Whether the CA expires before the requested validity ends. Its certificates then expire with
   * it.
   */
  endsEarly(predecessor?: Predecessor): boolean {
    return endOf(this.certificate) + 1000 <= this.#validityAfter(predecessor).notAfterMs;
  }

  #validityAfter(predecessor: Predecessor | undefined): Validity {
    const { unixMs, days } = this.#term;
    if (days !== undefined || predecessor === undefined)
      return validityOf(unixMs, days ?? DEFAULT_DAYS);
    return noShorterThan(predecessor.certificate, validityOf(unixMs, predecessor.days));
  }

  /** Whether it, or another CA in its file, has signed this. */
  hasSigned(certificate: X509Certificate): boolean {
    return this.all.some(({ publicKey }) => certificate.verify(publicKey));
  }

  /** With the same name and key, so the old and the new one accept the same certificates. */
  renewed(): Ca {
    const { unixMs, days = 0 } = this.#term;
    const ownDays = Math.ceil(lifetimeDaysOf(this.certificate));
    const validity = noShorterThan(
      this.certificate,
      validityOf(unixMs, Math.max(CA_DAYS, days, ownDays)),
    );
    const certificate = signAgain(this.certificate, validity, this.#key);
    return new Ca(certificate, this.#others, this.#key, this.#term);
  }

  /** @throws Error if members would refuse the certificate, as when this CA may not sign its names */
  issue(subject: Subject, publicKey: KeyObject, predecessor?: Predecessor): X509Certificate {
    const { unixMs } = this.#term;
    const { notBeforeMs, notAfterMs } = this.#validityAfter(predecessor);
    const knownHosts = predecessor ? hostsOf(predecessor.certificate) : [];
    const isMember = subject.kind === 'member';
    const request: CertificateRequest = {
      subject: subjectOf(subject),
      publicKey,
      isCa: false,
      keyUsages: ['digitalSignature'],
      // A member dials its peers, and etcd's JSON gateway dials its own member.
      extendedUsages: isMember ? ['serverAuth', 'clientAuth'] : ['clientAuth'],
      hosts: [...new Set(subject.hosts)].filter((host) => !knownHosts.includes(host)),
      predecessor: predecessor?.certificate,
      notBeforeMs,
      notAfterMs: Math.min(notAfterMs, endOf(this.certificate)),
    };
    const certificate = signCertificate(request, this.#key, this.certificate);
    try {
      for (const role of isMember ? (['server', 'client'] as const) : (['client'] as const)) {
        checkIssued(certificate, this.certificate, role, unixMs);
      }
    } catch (error) {
      throw new Error(`this CA cannot sign a certificate for ${subject.name}: ${errorText(error)}`);
    }
    return certificate;
  }
}
