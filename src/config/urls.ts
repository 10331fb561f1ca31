import { isIP } from 'node:net';
import { hasControlCharacter } from '../base/control-characters.js';
import { splitAddresses } from '../base/go/endpoint.js';
import { FlagValueError, goQuote } from '../base/go/text.js';

/** A parsed URL with one of etcd's four schemes; `text` is its canonical spelling. */
export interface EtcdUrl {
  readonly text: string;
  readonly scheme: 'http' | 'https' | 'unix' | 'unixs';
  /**
   * Host and port for http and https, with brackets around IPv6 addresses; for unix, the first part of the
   * path.
   */
  readonly host: string;
  readonly path: string;
}

/** The address of a listener. `secure` says whether it uses TLS. */
export type ListenUrl =
  | {
      readonly kind: 'tcp';
      readonly text: string;
      readonly secure: boolean;
      /** An IP address without brackets; `localhost` is replaced by 127.0.0.1. */
      readonly address: string;
      /** 0: the system chooses a free port. */
      readonly port: number;
    }
  | {
      readonly kind: 'unix';
      readonly text: string;
      readonly secure: boolean;
      /** The socket file; relative paths start in the working directory. */
      readonly path: string;
    };

/** Splits `host:port` like Go's net.SplitHostPort; undefined where that returns an error. */
export function splitHostPort(hostPort: string): { host: string; port: string } | undefined {
  const bracketed = /^\[([^[\]]*)\]:([^:[\]]*)$/.exec(hostPort);
  const plain = bracketed ?? /^([^:[\]]*):([^:[\]]*)$/.exec(hostPort);
  if (plain === null) return undefined;
  return { host: plain[1] ?? '', port: plain[2] ?? '' };
}

function parseFailure(input: string, reason: string): FlagValueError {
  return new FlagValueError(`parse ${goQuote(input)}: ${reason}`);
}

/** The checks that Go's net/url makes on the part between `//` and the path. */
function checkAuthority(input: string, authority: string): void {
  const host = authority.slice(authority.lastIndexOf('@') + 1);
  let afterHost = host.includes(':') ? host.slice(host.indexOf(':')) : '';
  if (host.startsWith('[')) {
    const end = host.lastIndexOf(']');
    if (end < 0) throw parseFailure(input, "missing ']' in host");
    afterHost = host.slice(end + 1);
  }
  if (!/^(?::\d*)?$/.test(afterHost)) {
    throw parseFailure(input, `invalid port ${goQuote(afterHost)} after host`);
  }
  // In a host name, only the percent sign and non-ASCII bytes may be escaped.
  const badEscape = /%(?!25|[89a-fA-F][0-9a-fA-F]).{0,2}/.exec(host);
  if (badEscape) throw parseFailure(input, `invalid URL escape ${goQuote(badEscape[0])}`);
  const illegal = /[^\w\-.~!$&'()*+,;=:[\]<>"%\u0080-\uffff]/.exec(host);
  if (illegal) throw parseFailure(input, `invalid character ${goQuote(illegal[0])} in host name`);
}

function unescaped(text: string): Buffer {
  const bytes = Buffer.from(text).toString('latin1');
  const byteOf = (_: string, hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
  return Buffer.from(bytes.replace(/%([0-9a-f]{2})/gi, byteOf), 'latin1');
}

/** Escapes every byte that is not a letter, a digit, one of `-_.~` or in `kept`. */
function escaped(text: string, kept: string): string {
  return unescaped(text)
    .toString('latin1')
    .replace(/[^\w.~-]/g, (byte) => {
      const hex = Buffer.from(byte, 'latin1').toString('hex').toUpperCase();
      return kept.includes(byte) ? byte : `%${hex}`;
    });
}

/** What follows the scheme, as Go prints it. The ids of members are made from this text. */
function respelled(rest: string): string {
  const [, authority, path = '', query = '', fragment = ''] =
    /^(?:\/\/([^/?#]*))?([^?#]*)([^#]*)#?(.*)$/.exec(rest) ?? [];
  // A path or fragment stays as it is if all of it is valid.
  const valid = (text: string, kept: string): string =>
    /^[\w.~!$&'()*+,;=:@[\]%/?-]*$/.test(text) ? text : escaped(text, kept);
  const shownPath = path.startsWith('/') ? valid(path, '$&+,/:;=@') : path;
  const tail = shownPath + query + (fragment && `#${valid(fragment, '$&+,/:;=?@!()*')}`);
  if (authority === undefined || authority + path === '') return tail;
  const [, user, password, host = ''] = /^(?:([^:]*)(?::(.*))?@)?([^@]*)$/.exec(authority) ?? [];
  const login = [user, password].flatMap((part) =>
    part === undefined ? [] : escaped(part, '$&+,;='),
  );
  const shownHost = escaped(host, `!$&'()*+,;=:[]<>"`);
  return `//${login.join(':')}${user === undefined ? '' : '@'}${shownHost}${tail}`;
}

/** Parses one URL, with the checks and error texts of etcd's types.NewURLs. */
function parseUrl(untrimmed: string): EtcdUrl {
  const input = untrimmed.trim();
  if (hasControlCharacter(input)) {
    throw parseFailure(input, 'net/url: invalid control character in URL');
  }
  if (input.startsWith(':')) throw parseFailure(input, 'missing protocol scheme');
  const withScheme = /^([a-zA-Z][a-zA-Z0-9+\-.]*):(.*)$/.exec(input);
  const scheme = (withScheme?.[1] ?? '').toLowerCase();
  const rest = withScheme?.[2] ?? input;
  if (withScheme === null && /^[^/?#]*:/.test(rest)) {
    throw parseFailure(input, 'first path segment in URL cannot contain colon');
  }
  const authority = /^\/\/([^/?#]*)/.exec(rest)?.[1];
  if (authority !== undefined) checkAuthority(input, authority);
  const host = (authority ?? '').replace(/^.*@/, '');
  const afterAuthority = authority === undefined ? rest : rest.slice(2 + authority.length);
  // Without a leading slash, Go treats the rest as "opaque": it has neither host nor path.
  const path = afterAuthority.startsWith('/') ? (/^[^?#]*/.exec(afterAuthority)?.[0] ?? '') : '';
  const badEscape = /%(?![0-9a-fA-F]{2}).{0,2}/.exec(path);
  if (badEscape) throw parseFailure(input, `invalid URL escape ${goQuote(badEscape[0])}`);
  const url = { text: `${scheme}:${respelled(rest)}`, host, path: unescaped(path).toString() };
  if (scheme === 'unix' || scheme === 'unixs') return { ...url, scheme };
  if (scheme !== 'http' && scheme !== 'https') {
    throw new FlagValueError(`URL scheme must be http, https, unix, or unixs: ${input}`);
  }
  if (splitHostPort(host) === undefined) {
    throw new FlagValueError(`URL address does not have the form "host:port": ${input}`);
  }
  if (path !== '') throw new FlagValueError(`URL must not contain a path: ${input}`);
  return { ...url, scheme };
}

/** Compares strings by character code, which for ASCII is the byte order of Go's sort. */
export function compareText(left: string, right: string): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

/**
 * Parses a comma-separated list of URLs and sorts them like etcd.
 * @throws FlagValueError with etcd's reason
 */
export function parseUrls(list: string): EtcdUrl[] {
  return list
    .split(',')
    .map(parseUrl)
    .sort((left, right) => compareText(left.text, right.text));
}

/**
 * Suggests a valid list for one that was refused. It is never used automatically: ids are made from URLs, and a
 * missing scheme may be `https`.
 */
export function meantUrls(list: string): string | undefined {
  const meant = splitAddresses(list)
    .map((url) => (url.includes('://') ? url : `http://${url}`).replace(/\/$/, ''))
    .join(',');
  try {
    parseUrls(meant);
    return meant;
  } catch {
    return undefined;
  }
}

/**
 * The address to listen on for `url`.
 * @throws FlagValueError for a host that is neither an IP address nor `localhost`
 */
export function toListenUrl(url: EtcdUrl): ListenUrl {
  const secure = url.scheme === 'https' || url.scheme === 'unixs';
  if (url.scheme === 'unix' || url.scheme === 'unixs') {
    return { kind: 'unix', text: url.text, secure, path: url.host + url.path };
  }
  const { host, port } = splitHostPort(url.host) ?? { host: '', port: '' };
  if (host !== 'localhost' && (isIP(host) === 0 || host.includes('%'))) {
    throw new FlagValueError(`expected IP in URL for binding (${url.text})`);
  }
  // etcd resolves localhost to IPv4 first. A fixed address also works on machines where ::1 is not available.
  const address = host === 'localhost' ? '127.0.0.1' : host;
  return { kind: 'tcp', text: url.text, secure, address, port: Number(port) };
}

/** Whether `url` has a host. Others need one to connect, so an advertised URL must have it. */
export function hasHost(url: EtcdUrl): boolean {
  if (url.scheme === 'unix' || url.scheme === 'unixs') return true;
  return splitHostPort(url.host)?.host !== '';
}

/** A URL for a client on this machine: a server that listens on all addresses can be reached on this one. */
export const reachable = (url: string): string =>
  url.replace(/\/\/(?:\[::\]|0\.0\.0\.0):/, '//127.0.0.1:');
