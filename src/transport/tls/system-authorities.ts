import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { Authorities } from './authorities.js';
import { readTlsFile } from './files.js';
import { pemBlocks } from './pem.js';

/** Where distributions keep what their programs trust, in the order in which Go's programs look. */
const FILES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
/** Pods often get an authority as one more file in these. */
const FOLDERS = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

/**
 * The certificates of the authorities that this machine trusts, as etcd's own etcdctl uses them: a company's own are
 * often among them. On a machine that has none, those that Node trusts.
 */
export function systemAuthorities(environment = process.env): (Buffer | string)[] {
  const { SSL_CERT_FILE: chosen, NODE_EXTRA_CA_CERTS: extra } = environment;
  const ofSystem = readFirst(chosen ? [chosen] : FILES);
  const additional = readFirst(extra ? [extra] : []);
  return [
    ...(ofSystem === undefined ? rootCertificates : [ofSystem]),
    ...(additional === undefined ? [] : [additional]),
  ];
}

/**
 * {@link systemAuthorities}, and those in the system's folders or `SSL_CERT_DIR`. Unlike in Go,
 * `SSL_CERT_FILE` alone replaces the folders too: who sets it means to trust nobody else.
 */
export function readSystemAuthorities(environment = process.env): Authorities {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: chosen } = environment;
  const folders = chosen ? chosen.split(delimiter) : file ? [] : FOLDERS;
  const blocks = [...systemAuthorities(environment), ...folders.flatMap(readFolder)]
    .flatMap((text) => pemBlocks(Buffer.from(text)))
    .filter(({ label }) => label === 'CERTIFICATE');
  return new Authorities(blocks.map(({ der }) => der));
}

function readFolder(folder: string): Buffer[] {
  const orNothing = <Item>(read: () => Item[]): Item[] => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  const names = orNothing(() => readdirSync(folder));
  // Half of them are links to the others, named by OpenSSL's hashes.
  const isRepeated = (path: string): boolean =>
    /\.\d$/.test(path) && orNothing(() => [readlinkSync(path)]).some((to) => names.includes(to));
  return names
    .map((name) => join(folder, name))
    .filter((path) => !isRepeated(path))
    .flatMap((path) => orNothing(() => [readTlsFile(path)]));
}

function readFirst(paths: readonly string[]): Buffer | undefined {
  for (const path of paths) {
    try {
      return readFileSync(path);
    } catch {
      // It is in another place, or nowhere.
    }
  }
  return undefined;
}
