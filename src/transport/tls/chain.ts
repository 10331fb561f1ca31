import type { CaPool } from './ca-pool.js';
import type { Certificate } from './certificate.js';
import { TlsError } from './errors.js';
import { nameViolation } from './name-constraints.js';

/** What a certificate is to be used for. */
export type Role = 'client' | 'server';

/** The extended usages clientAuth, serverAuth and anyExtendedKeyUsage. */
const USAGES = { client: '2b06010505070302', server: '2b06010505070301', any: '551d2500' };

/** Go's limit of the issuers that are tried. It also limits the length of a chain. */
export const MAX_SIGNATURE_CHECKS = 100;
/** Larger keys would let an unauthenticated client keep the processor busy. */
const MAX_RSA_BITS = 8192;

const UNKNOWN_AUTHORITY = 'certificate signed by unknown authority';

export interface ChainRequest {
  readonly leaf: Certificate;
  /** The certificates that came with the leaf, in any order. They are not trusted. */
  readonly intermediates: readonly Certificate[];
  readonly cas: Pick<CaPool, 'named' | 'flawOf'>;
  readonly role: Role;
  readonly unixMs: number;
}

/**
 * A chain from a certificate up to a trusted one, by the rules of Go's crypto/x509. Unlike OpenSSL,
 * Go ignores the leaf's key usage, Netscape's types and the identifiers of keys, trusts each
 * certificate of the file whoever has issued it, and tries every way up.
 * @throws TlsError in Go's wording
 */
export function findChain(request: ChainRequest): readonly Certificate[] {
  const { leaf, intermediates, cas, unixMs } = request;
  if ([leaf, ...intermediates].some(({ rsaBits = 0 }) => rsaBits > MAX_RSA_BITS)) {
    throw new TlsError(`x509: RSA key larger than ${MAX_RSA_BITS} bits`);
  }
  const search = new ChainSearch(request);
  const flaw = leaf.key === undefined ? 'unsupported type or size of key' : flawOf(leaf, unixMs);
  if (flaw !== undefined) throw new TlsError(`x509: ${flaw}`);
  const isTrusted = cas.named(leaf.subject).some(({ x509 }) => x509.raw.equals(leaf.x509.raw));
  const chain = isTrusted ? search.accept([leaf]) : search.extend([leaf], leaf);
  if (chain === undefined) throw new TlsError(`x509: ${search.failure}`);
  return chain;
}

/** A depth-first search. If it fails, it keeps the most informative reason. */
class ChainSearch {
  readonly #request: ChainRequest;
  #checksLeft = MAX_SIGNATURE_CHECKS;
  #chainFlaw: string | undefined;
  #issuerFlaw: string | undefined;

  constructor(request: ChainRequest) {
    this.#request = request;
  }

  get failure(): string {
    return this.#chainFlaw ?? this.#issuerFlaw ?? UNKNOWN_AUTHORITY;
  }

  /** Continues a chain, whose last certificate is `top`, up to a trusted one. */
  extend(chain: readonly Certificate[], top: Certificate): readonly Certificate[] | undefined {
    const { cas, intermediates } = this.#request;
    for (const ca of cas.named(top.issuer)) {
      const found = this.#hasIssued(ca, chain, top) && this.accept([...chain, ca]);
      if (found) return found;
    }
    const unreadable = cas.flawOf(top.issuer);
    if (unreadable !== undefined) {
      this.#issuerFlaw ??= `${UNKNOWN_AUTHORITY} (the trusted one is unreadable: ${unreadable})`;
    }
    for (const issuer of intermediates) {
      if (issuer.subject !== top.issuer || !this.#hasIssued(issuer, chain, top)) continue;
      // A certificate of version 1 cannot say that it is a CA, so it has to be trusted.
      const found = issuer.isCa === true && this.extend([...chain, issuer], issuer);
      if (found) return found;
    }
    return undefined;
  }

  /** A complete chain, if the rules for it as a whole hold. */
  accept(chain: readonly Certificate[]): readonly Certificate[] | undefined {
    const flaw = chainFlawOf(chain, this.#request.role);
    this.#chainFlaw ??= flaw;
    return flaw === undefined ? chain : undefined;
  }

  #hasIssued(issuer: Certificate, chain: readonly Certificate[], top: Certificate): boolean {
    if (this.#checksLeft-- <= 0 || chain.some((member) => isSame(member, issuer))) return false;
    const doubt = signatureFlawOf(issuer, top);
    const flaw =
      doubt === undefined
        ? (flawOf(issuer, this.#request.unixMs) ?? lengthFlawOf(issuer, chain))
        : `${UNKNOWN_AUTHORITY} (possibly because ${doubt})`;
    if (flaw === undefined) return true;
    this.#issuerFlaw ??= `${flaw}: CA ${JSON.stringify(issuer.x509.subject ?? '')}`;
    return false;
  }
}

/** A leaf may share subject and key with its CA, if their alternative names differ. */
function isSame(one: Certificate, other: Certificate): boolean {
  if (one.subject !== other.subject || one.encodedKey !== other.encodedKey) return false;
  return one.encodedNames === other.encodedNames;
}

function flawOf(certificate: Certificate, unixMs: number): string | undefined {
  if (certificate.hasUnhandledCritical === true) return 'unhandled critical extension';
  const isValid = certificate.notBeforeMs <= unixMs && unixMs <= certificate.notAfterMs;
  return isValid ? undefined : 'certificate has expired or is not yet valid';
}

function signatureFlawOf(issuer: Certificate, issued: Certificate): string | undefined {
  const { isCa = issuer.version < 3, maySignCertificates = true, key } = issuer;
  if (!isCa || !maySignCertificates) return 'its issuer may not sign certificates';
  if (key === undefined) return 'its issuer has an unsupported type or size of key';
  if (!issued.hasSecureSignature) return 'its signature has an insecure or unsupported algorithm';
  return issued.x509.verify(key) ? undefined : 'it was signed with another key';
}

function lengthFlawOf(issuer: Certificate, below: readonly Certificate[]): string | undefined {
  const isAllowed = below.length - 1 <= (issuer.maxPathLength ?? Infinity);
  return isAllowed ? undefined : 'too many intermediates for path length constraint';
}

function chainFlawOf(chain: readonly Certificate[], role: Role): string | undefined {
  const allowsRole = ({ extendedUsages = [] }: Certificate): boolean =>
    extendedUsages.length === 0 ||
    extendedUsages.some((usage) => usage === USAGES[role] || usage === USAGES.any);
  if (!chain.every(allowsRole)) return 'certificate specifies an incompatible key usage';
  const violation = nameViolation(chain);
  if (violation !== undefined) {
    return `a root or intermediate certificate is not authorized to sign for this name: ${violation}`;
  }
  return hasValidPolicies(chain) ? undefined : 'no valid chains built: invalid policies';
}

const ANY_POLICY = '551d2000';

/**
 * Whether a chain has a policy from top to bottom, if one of its certificates demands that (RFC
 * 5280 §6.1). Any policy will do, so of the RFC's tree only the lowest level is needed: the
 * policies that the next certificate may continue. The trusted CA itself is not checked.
 */
function hasValidPolicies(chain: readonly Certificate[]): boolean {
  const [leaf, ...cas] = chain.slice(0, -1);
  if (leaf === undefined) return true;
  let expected: ReadonlySet<string> = new Set([ANY_POLICY]);
  // How many certificates may follow until a policy is required, or may not be mapped or "any".
  let [untilRequired, untilUnmapped, untilNoAny] = [Infinity, Infinity, Infinity];
  let hasPolicies = true;
  for (const ca of cas.reverse()) {
    const { issuer, subject, policyMappings = [] } = ca;
    const isSelfIssued = issuer === subject;
    const valid = continued(expected, ca, untilNoAny > 0 || isSelfIssued);
    hasPolicies &&= (ca.policies ?? []).length > 0;
    const mapsAny = policyMappings.some(({ from, to }) => from === ANY_POLICY || to === ANY_POLICY);
    if (mapsAny && hasPolicies && untilUnmapped > 0) return false;
    const mapped = policyMappings.filter(({ from }) => valid.has(from) || valid.has(ANY_POLICY));
    for (const { from } of mapped) valid.delete(from);
    if (untilUnmapped > 0) for (const { to } of mapped) valid.add(to);
    expected = valid;
    const step = isSelfIssued ? 0 : 1;
    untilRequired = Math.min(untilRequired - step, ca.requireExplicitPolicy ?? Infinity);
    untilUnmapped = Math.min(untilUnmapped - step, ca.inhibitPolicyMapping ?? Infinity);
    untilNoAny = Math.min(untilNoAny - step, ca.inhibitAnyPolicy ?? Infinity);
  }
  const isRequired = untilRequired <= 1 || leaf.requireExplicitPolicy === 0;
  return !isRequired || continued(expected, leaf, untilNoAny > 0).size > 0;
}

/** The policies that are valid down to a certificate. */
function continued(
  expected: ReadonlySet<string>,
  { policies = [] }: Certificate,
  allowsAny: boolean,
): Set<string> {
  const named = policies.filter(
    (policy) => policy !== ANY_POLICY && (expected.has(policy) || expected.has(ANY_POLICY)),
  );
  return new Set(allowsAny && policies.includes(ANY_POLICY) ? [...named, ...expected] : named);
}
