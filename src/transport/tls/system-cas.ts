import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { MAX_PIPE_BYTES, readPipeSync } from '../../base/pipes.js';
import { CaPool } from './ca-pool.js';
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
/** Pods often get a CA as one more file in these. */
const DIRECTORIES = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

/**
 * The certificates of the CAs that this machine trusts, as etcd's own etcdctl uses them: a company's own are
 * often among them. On a machine that has none, those that Node trusts.
 */
function systemCas(environment = process.env): (Buffer | string)[] {
  const { SSL_CERT_FILE: chosen, NODE_EXTRA_CA_CERTS: extra } = environment;
  const ofSystem = readFirst(chosen ? [chosen] : FILES);
  const additional = readFirst(extra ? [extra] : []);
  return [
    ...(ofSystem === undefined ? rootCertificates : [ofSystem]),
    ...(additional === undefined ? [] : [additional]),
  ];
}

/**
 * {@link systemCas}, and those in the system's directories or `SSL_CERT_DIR`. Unlike in Go,
 * `SSL_CERT_FILE` alone replaces the directories too: an operator who sets it wants to trust no
 * other CA.
 */
export function readSystemCaPool(environment = process.env): CaPool {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: chosen } = environment;
  const directories = chosen ? chosen.split(delimiter) : file ? [] : DIRECTORIES;
  const blocks = [...systemCas(environment), ...directories.flatMap(readDirectory)]
    .flatMap((text) => pemBlocks(Buffer.from(text)))
    .filter(({ label }) => label === 'CERTIFICATE');
  return new CaPool(blocks.map(({ der }) => der));
}

function readDirectory(directory: string): Buffer[] {
  const orNothing = <Item>(read: () => Item[]): Item[] => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  const names = orNothing(() => readdirSync(directory));
  // Half of them are links to the others, named by OpenSSL's hashes.
  const isRepeated = (path: string): boolean =>
    /\.\d$/.test(path) && orNothing(() => [readlinkSync(path)]).some((to) => names.includes(to));
  return names
    .map((name) => join(directory, name))
    .filter((path) => !isRepeated(path))
    .flatMap((path) => orNothing(() => [readTlsFile(path)]));
}

function readFirst(paths: readonly string[]): Buffer | undefined {
  for (const path of paths) {
    try {
      return readPipeSync(path, MAX_PIPE_BYTES) ?? readFileSync(path);
    } catch {
      // It is in another place, or nowhere.
    }
  }
  return undefined;
}
