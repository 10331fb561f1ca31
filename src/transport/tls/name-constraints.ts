import { isIP } from 'node:net';
import type { Certificate } from './certificate.js';
import { type GeneralName, NameKind } from './extensions.js';

const KINDS: Readonly<Record<number, string>> = {
  [NameKind.email]: 'email address',
  [NameKind.dns]: 'DNS name',
  [NameKind.uri]: 'URI',
  [NameKind.address]: 'IP address',
};

/** Go's limit of names times constraints, for one authority. */
const MAX_COMPARISONS = 250_000;

/**
 * Why an authority of a chain may not issue for an alternative name below it (RFC 5280 §4.2.1.10);
 * undefined if all may. As in Go, subjects are not restricted.
 */
export function nameViolation(chain: readonly Certificate[]): string | undefined {
  for (const [index, { permittedNames = [], excludedNames = [] }] of chain.entries()) {
    const count = permittedNames.length + excludedNames.length;
    if (count === 0) continue;
    const below = chain.slice(0, index).flatMap(({ names = [] }) => names);
    if (below.length * count > MAX_COMPARISONS) return 'too many names and constraints';
    for (const name of below) {
      const violation = violationOf(name, permittedNames, excludedNames);
      if (violation !== undefined) return `${KINDS[name.kind]} ${shown(name)} ${violation}`;
    }
  }
  return undefined;
}

function violationOf(
  name: GeneralName,
  permittedNames: readonly GeneralName[],
  excludedNames: readonly GeneralName[],
): string | undefined {
  const ofKind = (names: readonly GeneralName[]): Buffer[] =>
    names.filter(({ kind }) => kind === name.kind).map(({ bytes }) => bytes);
  const [permitted, excluded] = [ofKind(permittedNames), ofKind(excludedNames)];
  if (permitted.length + excluded.length === 0) return undefined;
  const isWithin = matcherOf(name);
  if (isWithin === undefined) return 'cannot be matched against constraints';
  if (permitted.length > 0 && !permitted.some(isWithin)) {
    return 'is not permitted by any constraint';
  }
  const isExcluded = (base: Buffer): boolean => isWithin(base) || mayStandFor(name, base);
  return excluded.some(isExcluded) ? 'is excluded by a constraint' : undefined;
}

/** Tells whether a name lies within a constraint of its kind; undefined if it is malformed. */
function matcherOf({ kind, bytes }: GeneralName): ((base: Buffer) => boolean) | undefined {
  if (kind === NameKind.address) {
    // An address of IPv4 in the form of IPv6 would be valid for a host, and escape its constraints.
    const isMapped = /^0{20}ffff.{8}$/.test(bytes.toString('hex'));
    return isMapped ? undefined : (base) => isInNetwork(bytes, base);
  }
  const text = bytes.toString('latin1');
  if (kind === NameKind.email) {
    const mailbox = mailboxOf(text);
    if (mailbox === undefined) return undefined;
    return (base) => {
      if (!base.includes('@')) return isInDomain(mailbox.domain, base);
      const only = mailboxOf(base.toString('latin1'));
      return only?.user === mailbox.user && only.domain === mailbox.domain;
    };
  }
  const domain = (kind === NameKind.uri ? hostOf(text) : text)?.toLowerCase();
  if (domain === undefined || !isDomain(domain)) return undefined;
  return (base) => isInDomain(domain, base);
}

const isDomain = (text: string): boolean =>
  text === '' || text.split('.').every((label) => /^[!-~]+$/.test(label));

/** `example.com` covers itself and the names below it, `.example.com` only those below. */
function isInDomain(domain: string, base: Buffer): boolean {
  const parent = base.toString('latin1').toLowerCase();
  if (parent === '' || parent.startsWith('.')) return domain.endsWith(parent);
  return domain === parent || domain.endsWith(`.${parent}`);
}

/** `*.example.com` would also be valid for an excluded `secret.example.com`. */
function mayStandFor({ kind, bytes }: GeneralName, base: Buffer): boolean {
  if (kind !== NameKind.dns || !bytes.toString('latin1').startsWith('*.')) return false;
  const parentOf = (name: Buffer): string => name.toString('latin1').replace(/^[^.]*/, '');
  return parentOf(bytes).toLowerCase() === parentOf(base).toLowerCase();
}

function isInNetwork(address: Buffer, network: Buffer): boolean {
  if (network.length !== 2 * address.length) return false;
  const mask = network.subarray(address.length);
  return address.every((byte, at) => ((byte ^ network.readUInt8(at)) & mask.readUInt8(at)) === 0);
}

function mailboxOf(text: string): { user: string; domain: string } | undefined {
  const [, quoted, plain, domain] = /^(?:"((?:[^"\\]|\\.)*)"|([^@" ]+))@(.*)$/.exec(text) ?? [];
  if (domain === undefined || !isDomain(domain)) return undefined;
  return { user: (quoted ?? plain ?? '').replace(/\\(.)/g, '$1'), domain: domain.toLowerCase() };
}

/** Undefined if the URI has no host, or an address for it. */
function hostOf(uri: string): string | undefined {
  const authority = /^[a-z][a-z0-9+.-]*:\/\/([^/?#]*)/i.exec(uri)?.[1] ?? '';
  const host = authority.slice(authority.lastIndexOf('@') + 1).replace(/:\d*$/, '');
  return /^[^%:[\\]+$/.test(host) && isIP(host) === 0 ? host : undefined;
}

function shown({ kind, bytes }: GeneralName): string {
  if (kind !== NameKind.address) return JSON.stringify(bytes.toString('latin1'));
  if (bytes.length === 4) return `"${bytes.join('.')}"`;
  return `"${bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')}"`;
}
