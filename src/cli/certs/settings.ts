/**
 * A member's complete settings, in a file of variables like Debian's `/etc/default/etcd`. systemd,
 * a shell and `node --env-file` all read it. A `--config-file` would not do: it switches off most
 * variables, and with them the lines that an operator adds in an emergency.
 */
import { createHash } from 'node:crypto';
import { lstatSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { resolve, sep } from 'node:path';
import { quotedValue } from '../../base/shell-line.js';
import { MEMBER_COMMON_NAME } from './subjects.js';

export type Variables = Readonly<Record<string, string>>;

export const SETTINGS_FILE = 'etcd.env';

/** The settings that all members from `certs create` share. */
export const FIRST_SETTINGS: Variables = {
  ETCD_CLIENT_CERT_AUTH: 'true',
  ETCD_PEER_CLIENT_CERT_AUTH: 'true',
  ETCD_PEER_CERT_ALLOWED_CN: MEMBER_COMMON_NAME,
  ETCD_AUTO_COMPACTION_RETENTION: '24h',
};

interface Identity {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrl: string;
  /** The items of `--initial-cluster`, including this member's. */
  readonly cluster: readonly string[];
}

/** Where a member has its files. */
export interface Paths {
  readonly dataDirectory: string;
  readonly tlsDirectory: string;
}

export const isLoopback = (host: string): boolean =>
  /^(?:localhost|\[?::1\]?|127\.[\d.]+)$/.test(host);

/** Windows takes slashes too, and they need no quotes. */
export const withSlashes = (path: string): string => path.replaceAll(sep, '/');

/** For a member on a machine of its own. The data directory is that of deploy/etcd.service. */
export const SERVICE_PATHS: Paths = {
  dataDirectory: '/var/lib/etcd/default',
  tlsDirectory: '/etc/etcd/tls',
};

/** A member on loopback, or beside others, runs without root: its certificates stay in `home`, and its data goes below `base`. */
export const pathsInPlace = (name: string, home: string, base: string): Paths => ({
  dataDirectory: withSlashes(resolve(base, `${name}.etcd`)),
  tlsDirectory: withSlashes(resolve(home)),
});

export function ownVariables(identity: Identity, dataDirectory: string): Variables {
  const { name, peerUrls, clientUrl, cluster } = identity;
  const forClients = listenUrlOf(clientUrl);
  const { hostname } = new URL(forClients);
  // Commands on the member's own machine connect through loopback.
  const hasLoopback = isLoopback(hostname) || hostname === '0.0.0.0';
  const loopback = hasLoopback ? [] : [withHost(forClients, '127.0.0.1')];
  return {
    ETCD_NAME: name,
    ETCD_DATA_DIR: dataDirectory,
    ETCD_LISTEN_PEER_URLS: [...new Set(peerUrls.map(listenUrlOf))].join(),
    ETCD_LISTEN_CLIENT_URLS: [forClients, ...loopback].join(),
    ETCD_INITIAL_ADVERTISE_PEER_URLS: peerUrls.join(),
    ETCD_ADVERTISE_CLIENT_URLS: clientUrl,
    ETCD_INITIAL_CLUSTER: cluster.join(),
    ETCD_INITIAL_CLUSTER_STATE: 'new',
  };
}

/** A member cannot listen on a DNS name. */
function listenUrlOf(url: string): string {
  const { hostname } = new URL(url);
  const isAddress = hostname === 'localhost' || isIP(hostname.replace(/^\[|\]$/g, '')) !== 0;
  return isAddress ? url : withHost(url, '0.0.0.0');
}

/** `URL` would drop the ports 80 and 443. */
const withHost = (url: string, host: string): string => url.replace(/(?<=:\/\/).*(?=:)/, host);

/** `prefix` is `ETCD_` for the client port, and `ETCD_PEER_` for the peer port. */
export const tlsVariables = (prefix: string, directory: string): Variables => ({
  [`${prefix}CERT_FILE`]: `${directory}/tls.crt`,
  [`${prefix}KEY_FILE`]: `${directory}/tls.key`,
  [`${prefix}TRUSTED_CA_FILE`]: `${directory}/ca.crt`,
});

/** Quotes the value only where needed, because `docker --env-file` keeps quotes as part of the value. */
function lineOf(variable: string, value: string): string {
  const text = /^[\w@%+=:,./[\]-]*$/.test(value) ? value : quotedValue(value);
  if (text !== undefined) return `${variable}=${text}`;
  throw new Error(
    `a shell, systemd and Node.js would read ${variable} differently: it has a control character, or ' together with one of " $ \` \\`,
  );
}

const headingOf = (body: string): string => {
  const checksum = createHash('sha256').update(body).digest('hex').slice(0, 8);
  return `# Written by kvorum, which does not overwrite it after an edit (checksum ${checksum}).\n`;
};

/**
 * `notes` become comments at the end.
 * @throws Error for a value that not all readers would read alike
 */
export function settingsText(variables: Variables, notes: readonly string[] = []): string {
  const lines = Object.entries(variables).map(([variable, value]) => lineOf(variable, value));
  const body = [...lines, ...notes.map((note) => `# ${note}`), ''].join('\n');
  return headingOf(body) + body;
}

/** A file of settings that is there already. */
export interface OldSettings {
  readonly lines: readonly string[];
  /** Also true for a file that kvorum did not write. */
  readonly isEdited: boolean;
  /** Whether others than its owner may read it. */
  readonly isOpen: boolean;
}

/** @throws the system's error if the file cannot be read */
export function readSettings(path: string): OldSettings | undefined {
  const entry = lstatSync(path, { throwIfNoEntry: false });
  if (entry === undefined) return undefined;
  if (!entry.isFile()) return { lines: [], isEdited: true, isOpen: false };
  const text = readFileSync(path, 'utf8');
  if (text === '') return undefined;
  const body = text.slice(text.indexOf('\n') + 1);
  const isOpen = (entry.mode & 0o077) !== 0;
  return { lines: text.split(/\r?\n/), isEdited: text !== headingOf(body) + body, isOpen };
}
