import { isIP } from 'node:net';
import type { Certificate } from './certificate.js';
import { type GeneralName, NameKind } from './extensions.js';
import { hostOf, isDomain, isDomainToOldGo, mailboxOf } from './name-syntax.js';

const KINDS: Readonly<Record<number, string>> = {
  [NameKind.email]: 'email address',
  [NameKind.dns]: 'DNS name',
  [NameKind.uri]: 'URI',
  [NameKind.address]: 'IP address',
};

/** Go's limit of names times constraints, for one CA. */
const MAX_COMPARISONS = 250_000;

/**
 * Why a CA of a chain may not issue for an alternative name below it (RFC 5280 §4.2.1.10);
 * undefined if all may. As in Go, subjects are not restricted.
 */
export function nameViolation(chain: readonly Certificate[]): string | undefined {
  const leafNames = new Set(chain[0]?.names);
  for (const [index, { permittedNames = [], excludedNames = [] }] of chain.entries()) {
    const count = permittedNames.length + excludedNames.length;
    if (count === 0) continue;
    const below = chain.slice(0, index).flatMap(({ names = [] }) => names);
    if (below.length * count > MAX_COMPARISONS) return 'too many names and constraints';
    for (const name of below) {
      const isOfLeaf = leafNames.has(name);
      const violation = violationOf(name, isOfLeaf, permittedNames, excludedNames);
      if (violation !== undefined) return `${KINDS[name.kind]} ${shown(name)} ${violation}`;
    }
  }
  return undefined;
}

/** Go 1.26 refuses such a name below constraints of any kind. */
export const isUnmatchable = (name: GeneralName): boolean =>
  name.kind !== NameKind.address && matcherOf(name) === undefined;

/** What Go 1.19 asks of the names of a leaf below constraints of another kind. */
function isNameToOldGo({ kind, bytes }: GeneralName): boolean {
  const text = bytes.toString('latin1');
  if (kind === NameKind.email) return mailboxOf(text, isDomainToOldGo) !== undefined;
  return kind !== NameKind.dns || isDomainToOldGo(text);
}

function violationOf(
  name: GeneralName,
  isOfLeaf: boolean,
  permittedNames: readonly GeneralName[],
  excludedNames: readonly GeneralName[],
): string | undefined {
  const ofKind = (names: readonly GeneralName[]): Buffer[] =>
    names.filter(({ kind }) => kind === name.kind).map(({ bytes }) => bytes);
  const [permitted, excluded] = [ofKind(permittedNames), ofKind(excludedNames)];
  const isRestricted = permitted.length + excluded.length > 0;
  if (!isRestricted && (!isOfLeaf || isNameToOldGo(name))) return undefined;
  const isWithin = matcherOf(name);
  if (isWithin === undefined) return 'cannot be matched against constraints';
  if (permitted.length > 0 && !permitted.some(isWithin)) {
    return 'is not permitted by any constraint';
  }
  const domain = domainOf(name) ?? '';
  const isExcluded = (base: Buffer): boolean => isWithin(base) || mayStandFor(domain, base);
  return excluded.some(isExcluded) ? 'is excluded by a constraint' : undefined;
}

/** Checks whether a name lies within a constraint of its kind; undefined if it is malformed. */
function matcherOf({ kind, bytes }: GeneralName): ((base: Buffer) => boolean) | undefined {
  if (kind === NameKind.address) {
    // An address of IPv4 in the form of IPv6 would be valid for a host, and escape its constraints.
    const isMapped = /^0{20}ffff.{8}$/.test(bytes.toString('hex'));
    return isMapped ? undefined : (base) => isInNetwork(bytes, base);
  }
  if (kind === NameKind.email) {
    const mailbox = mailboxOf(bytes.toString('latin1'));
    if (mailbox === undefined) return undefined;
    return (base) => {
      if (!base.includes('@')) return isInDomain(mailbox.domain, base);
      const only = mailboxOf(base.toString('latin1'));
      return only?.user === mailbox.user && only.domain === mailbox.domain;
    };
  }
  const domain = domainOf({ kind, bytes });
  return domain === undefined ? undefined : (base) => isInDomain(domain, base);
}

/** Undefined if the name is malformed or an address, or a URI without the name of a host. */
function domainOf({ kind, bytes }: GeneralName): string | undefined {
  if (kind === NameKind.address) return undefined;
  const text = bytes.toString('latin1').toLowerCase();
  if (kind === NameKind.email) return mailboxOf(text)?.domain;
  if (kind === NameKind.dns) return isDomain(text) ? text : undefined;
  const host = hostOf(text) ?? '';
  return /^[^:\]]+$/.test(host) && isIP(host) === 0 && isDomain(host) ? host : undefined;
}

/** `example.com` covers itself and the names below it, `.example.com` only those below. */
function isInDomain(domain: string, base: Buffer): boolean {
  const parent = base.toString('latin1').toLowerCase();
  if (parent === '' || parent.startsWith('.')) return domain.endsWith(parent);
  return domain === parent || domain.endsWith(`.${parent}`);
}

/** `*.example.com` would also be valid for an excluded `secret.example.com`. */
function mayStandFor(domain: string, base: Buffer): boolean {
  if (!domain.startsWith('*') || !domain.includes('.')) return false;
  const parentOf = (name: string): string => name.replace(/^[^.]*/, '');
  return parentOf(domain) === parentOf(base.toString('latin1').toLowerCase());
}

function isInNetwork(address: Buffer, network: Buffer): boolean {
  if (network.length !== 2 * address.length) return false;
  const mask = network.subarray(address.length);
  return address.every((byte, at) => ((byte ^ network.readUInt8(at)) & mask.readUInt8(at)) === 0);
}

function shown({ kind, bytes }: GeneralName): string {
  if (kind !== NameKind.address) return JSON.stringify(bytes.toString('latin1'));
  if (bytes.length === 4) return `"${bytes.join('.')}"`;
  return `"${bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')}"`;
}
