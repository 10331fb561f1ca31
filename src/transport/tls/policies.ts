import type { Certificate } from './certificate.js';

const ANY_POLICY = '551d2000';

/**
 * Whether a chain has a policy from top to bottom, if one of its certificates demands that
 * (RFC 5280 §6.1). Any policy will do, so of the RFC's tree only the lowest level is needed: the
 * policies that the next certificate may continue. The trusted authority itself has no say.
 */
export function hasValidPolicies(chain: readonly Certificate[]): boolean {
  const [leaf, ...authorities] = chain.slice(0, -1);
  if (leaf === undefined) return true;
  let expected: ReadonlySet<string> = new Set([ANY_POLICY]);
  // How many certificates may follow until a policy is required, or may not be mapped or "any".
  let [untilRequired, untilUnmapped, untilNoAny] = [Infinity, Infinity, Infinity];
  let hasPolicies = true;
  for (const authority of authorities.reverse()) {
    const { issuer, subject, policyMappings = [] } = authority;
    const isSelfIssued = issuer === subject;
    const valid = continued(expected, authority, untilNoAny > 0 || isSelfIssued);
    hasPolicies &&= (authority.policies ?? []).length > 0;
    const mapsAny = policyMappings.some(({ from, to }) => from === ANY_POLICY || to === ANY_POLICY);
    if (mapsAny && hasPolicies && untilUnmapped > 0) return false;
    const mapped = policyMappings.filter(({ from }) => valid.has(from) || valid.has(ANY_POLICY));
    for (const { from } of mapped) valid.delete(from);
    if (untilUnmapped > 0) for (const { to } of mapped) valid.add(to);
    expected = valid;
    const step = isSelfIssued ? 0 : 1;
    untilRequired = Math.min(untilRequired - step, authority.requireExplicitPolicy ?? Infinity);
    untilUnmapped = Math.min(untilUnmapped - step, authority.inhibitPolicyMapping ?? Infinity);
    untilNoAny = Math.min(untilNoAny - step, authority.inhibitAnyPolicy ?? Infinity);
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
