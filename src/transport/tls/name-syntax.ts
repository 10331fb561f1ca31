/** The forms of names in certificates, as far as Go reads them. */
import { isUtf8 } from 'node:buffer';
import { isIPv6 } from 'node:net';
import { type DerReader, Tag } from './der.js';
import { TlsError } from './errors.js';

const COMMON_NAME = '550403';

const latin1 = (forbidden?: RegExp) => (bytes: Buffer) => {
  const text = bytes.toString('latin1');
  return forbidden?.test(text) ? undefined : text;
};

/** Decoders by the tag of a string. Undefined: it is malformed. */
const STRINGS: Readonly<Record<number, (bytes: Buffer) => string | undefined>> = {
  [Tag.utf8String]: (bytes) => (isUtf8(bytes) ? bytes.toString() : undefined),
  [Tag.numericString]: latin1(/[^0-9 ]/),
  [Tag.printableString]: latin1(/[^A-Za-z0-9 &-/:=?]/),
  [Tag.teletexString]: latin1(),
  [Tag.ia5String]: latin1(/[\x80-\xff]/),
  [Tag.bmpString]: (bytes) => {
    if (bytes.length % 2 !== 0) return undefined;
    const text = Buffer.from(bytes).swap16().toString('utf16le');
    if (/[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/.test(text)) return undefined;
    return text.endsWith('\0') ? text.slice(0, -1) : text;
  },
};

/** The last common name of a distinguished name, or ''. Throws if any attribute is malformed. */
export function readCommonName(name: DerReader): string {
  let commonName = '';
  for (const set of name.readAll((sets) => sets.read(Tag.set))) {
    for (const attribute of set.readAll((list) => list.read(Tag.sequence))) {
      const type = attribute.readOid();
      const text = STRINGS[attribute.nextTag]?.(attribute.read(attribute.nextTag).bytes);
      if (text === undefined)
        throw new TlsError('x509: invalid RDNSequence: invalid attribute value');
      if (type === COMMON_NAME) commonName = text;
    }
  }
  return commonName;
}

export const isDomain = (text: string): boolean =>
  text === '' || text.split('.').every((label) => /^[!-~]+$/.test(label));

/** Go 1.19 overlooks a dot at the beginning. */
export const isDomainToOldGo = (text: string): boolean => isDomain(text.replace(/^\./, ''));

/** RFC 5321 §4.1.2, but a backslash also quotes outside of quotation marks. */
const MAILBOX = /^(?:"((?:[^"\\\t]|\\.)*)"|((?:[\w!#-'*+./=?^`{-~-]|\\.)+))@(.*)$/s;

/** Undefined if the address is malformed. */
export function mailboxOf(
  text: string,
  isSoundDomain = isDomain,
): { user: string; domain: string } | undefined {
  const [, quoted, plain = '', domain] = MAILBOX.exec(text) ?? [];
  if (domain === undefined || !isSoundDomain(domain)) return undefined;
  const user = (quoted ?? plain).replace(/\\(.)/gs, '$1');
  const isMalformed = quoted === undefined ? user.split('.').includes('') : /[\0\r\n]/.test(user);
  return isMalformed ? undefined : { user, domain: domain.toLowerCase() };
}

/** RFC 3986, appendix B: scheme, authority, path and fragment. */
const URI = /^(?:([a-z][a-z0-9+.-]*):)?(?:\/\/([^/?#]*))?([^?#]*)[^#]*(.*)$/is;
const BAD_ESCAPE = /%(?![0-9a-f]{2})/i;
const HOST = /^(?:[\w!"$&-.:-=>\]~]|%25)*$/;

/** Undefined if something other than the host and its port is malformed. */
function splitUri(uri: string): { scheme: string; withPort: string } | undefined {
  const [, scheme = '', authority = '', path = '', fragment = ''] = URI.exec(uri) ?? [];
  if (/[^ -~]/.test(uri.slice(0, uri.length - fragment.length))) return undefined;
  const isOpaque = scheme !== '' && !path.startsWith('/');
  if (BAD_ESCAPE.test(isOpaque ? fragment : path + fragment)) return undefined;
  if (scheme === '' && /^[^/]*:/.test(path)) return undefined;
  const user = authority.slice(0, authority.lastIndexOf('@') + 1);
  if (/[^\w!$-.:;=@~]/.test(user) || BAD_ESCAPE.test(user)) return undefined;
  return { scheme, withPort: authority.slice(user.length) };
}

/** Go 1.19 hardly looks at the brackets and colons in a host. */
export function isUriToOldGo(uri: string): boolean {
  const { withPort } = splitUri(uri) ?? {};
  if (withPort === undefined || !isDomainToOldGo(withPort)) return false;
  const ending = withPort.startsWith('[') ? /\](?::\d*)?$/ : /^[^:]*$|:\d*$/;
  return ending.test(withPort) && HOST.test(withPort.replaceAll('[', ']'));
}

/** The host of a URI, without its port; '' if it has none, undefined if the URI is malformed. */
export function hostOf(uri: string): string | undefined {
  const { scheme = '', withPort } = splitUri(uri) ?? {};
  if (withPort === undefined || !isDomain(withPort)) return undefined;
  const host = withPort.replace(/:\d*$/, '');
  const [, address, zone = ''] = /^\[([^%]*)(%25.+)?\]$/.exec(host) ?? [];
  if (address !== undefined) return isIPv6(address) && HOST.test(zone) ? host : undefined;
  // Only the URIs of databases list several hosts, each with its port.
  if (host.includes(':') && (host === withPort || /^https?$/i.test(scheme))) return undefined;
  return HOST.test(host) ? host.replaceAll('%25', '%') : undefined;
}
