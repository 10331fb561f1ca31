/** The members and clients that a command line names. */
import { isIP, isIPv6 } from 'node:net';
import { goQuote } from '../../base/go/text.js';
import { UsageError } from '../framework/arguments.js';

/** Whom a certificate is for. An anonymous client's certificate names no user. */
export interface Subject {
  readonly kind: 'member' | 'client' | 'anonymous';
  readonly name: string;
  /** IP addresses and DNS names; only members have any. Other members dial the first. */
  readonly hosts: readonly string[];
  /** The port that came with the first host. */
  readonly port?: number | undefined;
}

/**
 * The common name of all members. `--peer-cert-allowed-cn` then keeps clients off the peer port, and
 * needs no change for a new member. No member's name becomes a user, not even `root`.
 */
export const MEMBER_COMMON_NAME = 'kvorum-member';

/** Safe as the name of a directory and in a shell. X.509 allows 64 characters. */
const NAME = /^\w(?:[\w.@-]{0,62}\w)?$/;
/** Users have names like `system:kube-apiserver`. */
const CLIENT_NAME = /^\w(?:[\w.@:-]{0,62}\w)?$/;
const RESERVED_NAME = /^ca(?:\.crt|\.key|\.pem|-key\.pem)$/i;
const DNS_NAME = /^(?=.{1,253}$)(?:\*\.)?(?:\w[\w-]{0,62}\.)*\w[\w-]{0,62}$/;
const EXAMPLE = 'm1=10.0.0.1';

/**
 * `members` are words like `m1=10.0.0.1,db.example.com`, or a value of `--initial-cluster`.
 * @throws UsageError
 */
export function parseSubjects(
  members: readonly string[],
  clients: readonly string[],
  anonymous: readonly string[],
): Subject[] {
  const subjects: Subject[] = [
    ...parseMembers(members),
    ...clients.map((name) => ({ kind: 'client' as const, name, hosts: [] })),
    ...anonymous.map((name) => ({ kind: 'anonymous' as const, name, hosts: [] })),
  ];
  if (subjects.length === 0) throw new UsageError(`name a member, as in ${EXAMPLE}, or a --client`);
  if (clients.includes(MEMBER_COMMON_NAME)) {
    throw new UsageError(`a client named ${MEMBER_COMMON_NAME} could join as a member`);
  }
  const seen = new Set<string>();
  for (const { kind, name } of subjects) {
    checkName(name, kind === 'member' ? NAME : CLIENT_NAME);
    // Some file systems ignore the case.
    if (seen.has(name.toLowerCase())) throw new UsageError(`the name ${name} is given twice`);
    seen.add(name.toLowerCase());
  }
  return subjects;
}

function checkName(name: string, pattern: RegExp): void {
  if (RESERVED_NAME.test(name)) throw new UsageError(`the name ${name} is that of the CA's file`);
  if (pattern.test(name)) return;
  const signs = pattern === NAME ? '".", "@" or "-"' : '".", "@", ":" or "-"';
  throw new UsageError(
    `invalid name ${goQuote(name)}: use up to 64 letters, digits and "_", with ${signs} between them`,
  );
}

/** The items of a list with commas. A list without any is one empty item, which is refused. */
export function itemsOf(list: string): string[] {
  const items = list.split(',').flatMap((item) => item.trim() || []);
  return items.length > 0 ? items : [''];
}

function parseMembers(words: readonly string[]): Subject[] {
  const members = new Map<string, Subject>();
  let name: string | undefined;
  for (const word of words) {
    // A variable in quotes may hold several members, separated by spaces or lines.
    for (const item of itemsOf(word.replace(/\s+(?=[^\s,=]+=)/g, ','))) {
      const equals = item.indexOf('=');
      if (equals >= 0) name = item.slice(0, equals).trim();
      if (name === undefined) {
        throw new UsageError(
          `${goQuote(item)} is not NAME=ADDRESS: a member is like ${EXAMPLE}, a client like --client root`,
        );
      }
      const address = item.slice(equals + 1).trim();
      if (address === '') throw new UsageError(`${goQuote(item)} has no address, as in ${EXAMPLE}`);
      const { host, port } = parseAddress(address);
      const member = members.get(name) ?? { kind: 'member', name, hosts: [], port };
      if (member.hosts.length === 0 && host.startsWith('*')) {
        throw new UsageError(`other members cannot dial ${host}: put another address before it`);
      }
      members.set(name, { ...member, hosts: [...member.hosts, host] });
    }
    // After "m1=a, b" the shell has split a list.
    if (!/,\s*$/.test(word)) name = undefined;
  }
  return [...members.values()];
}

/** Reads a host, `host:port` or a URL. */
function parseAddress(text: string): { host: string; port: number | undefined } {
  const invalid = (reason: string): UsageError =>
    new UsageError(`invalid address ${goQuote(text)}: ${reason}`);
  const address = isIPv6(text) ? `[${text}]` : text.replace(/^https?:\/\/(.*?)\/?$/i, '$1');
  const [, typed = '', digits] = /^(\[.*\]|[^:/?#@\\%\s]+)(?::(\d+))?$/.exec(address) ?? [];
  const url = `https://${typed}`;
  const host = URL.canParse(url) ? canonicalHost(typed.replace(/^\[(.*)\]$/, '$1')) : '';
  // A URL would read 10.0.1 as 10.0.0.1, and 010.0.0.1 as 8.0.0.1.
  const isValid = isIP(host) === 0 ? DNS_NAME.test(host) : host === typed || typed.startsWith('[');
  if (!isValid) throw invalid('give an IP address, a DNS name or a URL');
  if (host === '0.0.0.0' || host === '::') throw invalid('give the address that others dial');
  const port = digits === undefined ? undefined : Number(digits);
  if (port !== undefined && (port < 2 || port > 65_535)) throw invalid('the port is out of range');
  return { host, port };
}

/** The one spelling of a valid host: in lower case and ASCII, as short as possible. */
export function canonicalHost(host: string): string {
  const { hostname } = new URL(`https://${isIPv6(host) ? `[${host}]` : host}`);
  const bare = hostname.replace(/^\[|[\].]$/g, '');
  // To Go, an IPv4 address is the same as its form in IPv6.
  const [, high, low] = /^::ffff:(\w+):(\w+)$/.exec(bare) ?? [];
  return low === undefined ? bare : canonicalHost(`0x${high}${low.padStart(4, '0')}`);
}
