/** Finds what a directory of certificates holds, also under the names that other tools give it. */
import type { X509Certificate } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readCaFile } from '../../transport/index.js';
import { isPresent } from './present.js';

const CERTIFICATE_NAME = /\.(?:crt|pem|cer|cert)$/i;
/** More than any layout has in one directory. `--dir` may be one that has other things too. */
const MAX_CERTIFICATE_FILES = 1000;

/** The files of a member or client. They have the names of a Kubernetes Secret for TLS. */
export const filesOf = (directory: string, name: string) => ({
  caFile: join(directory, name, 'ca.crt'),
  certFile: join(directory, name, 'tls.crt'),
  keyFile: join(directory, name, 'tls.key'),
});

export const namesIn = (directory: string): string[] =>
  isPresent(directory) ? readdirSync(directory).sort() : [];

/** Where the CA of a directory is, or would be. kubeadm has our names, and cfssl has its own. */
export function caFilesIn(directory: string): { certFile: string; keyFile: string } {
  const [crt, key] = [join(directory, 'ca.crt'), join(directory, 'ca.key')];
  const [pem, pemKey] = [join(directory, 'ca.pem'), join(directory, 'ca-key.pem')];
  const choose = (usual: string, other: string): string =>
    isPresent(other) && !isPresent(usual) ? other : usual;
  if (isPresent(crt)) return { certFile: crt, keyFile: choose(key, pemKey) };
  // Without a key, `ca.pem` is only a CA to trust.
  if (isPresent(pemKey) || (isPresent(pem) && isPresent(key)))
    return { certFile: pem, keyFile: choose(pemKey, key) };
  return { certFile: crt, keyFile: key };
}

export interface FoundCertificate {
  readonly path: string;
  /** The first in its file. */
  readonly certificate: X509Certificate;
}

/** The certificates right in a directory. It passes over all that cannot be read as one. */
export function certificatesIn(directory: string, names = CERTIFICATE_NAME): FoundCertificate[] {
  return ifReadable(() => namesIn(directory))
    .filter((name) => names.test(name))
    .slice(0, MAX_CERTIFICATE_FILES)
    .flatMap((name) => {
      const path = join(directory, name);
      // Reading a pipe would wait for ever.
      const all = ifReadable(() => (statSync(path).isFile() ? readCaFile(path) : []));
      return all.slice(0, 1).map((certificate) => ({ path, certificate }));
    });
}

function ifReadable<Item>(read: () => Item[]): Item[] {
  try {
    return read();
  } catch {
    return [];
  }
}

export function checkDirectory(path: string): void {
  if (!isPresent(path)) {
    if (dirname(path) !== path) checkDirectory(dirname(path));
    return;
  }
  const target = statSync(path, { throwIfNoEntry: false });
  if (target === undefined) throw new Error(`${path} is a link whose target is missing`);
  if (!target.isDirectory()) throw new Error(`${path} is not a directory`);
}
