/** Judges the CAs and certificates that other tools or earlier runs have left in the directory. */
import type { X509Certificate } from 'node:crypto';
import { basename, dirname, join, resolve } from 'node:path';
import { readCaFile } from '../../transport/index.js';
import { type Ca, hostsOf } from './ca.js';
import { caFilesIn, certificatesIn, type FoundCertificate, filesOf, namesIn } from './files.js';
import { isPresent } from './present.js';
import type { FileWrite } from './writes.js';

const OWN_NAMES = ['ca.crt', 'tls.crt', 'tls.key'];
const KEY_OR_CERTIFICATE = /\.(?:key|crt|pem|cer|cert)$/i;
const MAX_LISTED_PATHS = 5;
/** RFC 5280 §4.2.1.12. */
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

function listOf(found: readonly FoundCertificate[]): string {
  const shown = found.slice(0, MAX_LISTED_PATHS).map(({ path }) => path);
  const more = found.length - shown.length;
  return `${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/**
 * What `NAME/ca.crt` must hold.
 * @throws Error if that directory belongs to another CA, as kubeadm's `pki/etcd` does
 */
export function caCopyFor(
  directory: string,
  name: string,
  ca: Ca,
): { certificates: X509Certificate[]; warnings: string[]; replaced?: FileWrite } {
  const home = join(directory, name);
  const { caFile } = filesOf(directory, name);
  const inner = caFilesIn(home);
  const oldFile = [inner.certFile, join(home, 'ca.pem')].find(isPresent) ?? inner.certFile;
  const old = isPresent(oldFile) ? readCaFile(oldFile) : [];
  const others = old.filter((each) => !ca.includes(each));
  const refusal = (path: string): Error =>
    new Error(
      `${path} belongs to another CA: choose another name than ${name}, or sign with that CA by giving its directory as --dir`,
    );
  const signer = old[0];
  if (isPresent(inner.keyFile) && !(signer && ca.includes(signer))) {
    throw refusal(signer ? oldFile : inner.keyFile);
  }
  if (others.length === 0) return { certificates: ca.all, warnings: [] };
  if (others.length < old.length) {
    const warning = `${caFile} also has a CA that ${caFilesIn(directory).certFile} lacks. It stays trusted until you delete that copy and run this again`;
    return { certificates: [...ca.all, ...others], warnings: [warning] };
  }
  // After somebody has deleted the CA and the certificates, only our copy of it is left, and perhaps the key.
  const isLeftOver = namesIn(home).every(
    (each) => OWN_NAMES.includes(each) || !KEY_OR_CERTIFICATE.test(each),
  );
  if (!isLeftOver) throw refusal(oldFile);
  const path = `${caFile}.${signer?.fingerprint256.replaceAll(':', '').slice(0, 8).toLowerCase()}`;
  return {
    certificates: ca.all,
    warnings: [`${caFile} was the copy of an earlier CA, and is replaced. It is kept as ${path}`],
    replaced: { path, text: old.join(''), isKey: false },
  };
}

/** Certificates of this CA that are not in our layout. */
const signedByOtherTools = (directory: string, ca: Ca): FoundCertificate[] =>
  certificatesIn(directory).filter(
    ({ certificate }) => !certificate.ca && !ca.includes(certificate) && ca.hasSigned(certificate),
  );

export function warningsOfRenewal(directory: string, ca: Ca): string[] {
  const left = signedByOtherTools(directory, ca);
  return left.length === 0 ? [] : [`what another tool has made is not renewed: ${listOf(left)}`];
}

/** A member's certificate also serves as a client's. That of kube-apiserver does not. */
const isOfPeer = (certificate: X509Certificate): boolean =>
  hostsOf(certificate).length > 0 && certificate.keyUsage?.includes(CLIENT_AUTH) !== false;

/** The CA of the directory that has this one, or has the member's directory that has it. */
function caAround(directory: string): string | undefined {
  return ['..', '../..']
    .map((up) => resolve(directory, up))
    .flatMap((at) => certificatesIn(at, /^ca\.(?:crt|pem)$/))
    .at(-1)?.path;
}

/** `isNew`: this run makes the CA. `hasMember`: it prints how to start a member. */
export function warningsOfCreation(
  directory: string,
  ca: Ca,
  { isNew, hasMember }: { isNew: boolean; hasMember: boolean },
): string[] {
  const below = namesIn(directory).flatMap((name) => certificatesIn(join(directory, name)));
  // Beside a new CA, every certificate shows that there is one already. An old CA may have a parent.
  const foreign = [...certificatesIn(directory), ...below].filter(({ path, certificate }) =>
    isNew
      ? !isCopy(path)
      : certificate.ca &&
        !isCopy(path) &&
        !ca.includes(certificate) &&
        !ca.certificate.verify(certificate.publicKey),
  );
  const servers = signedByOtherTools(directory, ca).filter(
    ({ certificate }) => hasMember && isOfPeer(certificate),
  );
  const { certFile } = caFilesIn(directory);
  const outer = isNew ? caAround(directory) : undefined;
  return [
    outer !== undefined &&
      `the new ${certFile} is a second CA, inside the directory of ${outer}. Whoever trusts only that one refuses these certificates. To sign with it, run this again with --dir=${dirname(outer)}`,
    foreign.length > 0 &&
      `there is another CA than ${isNew ? 'the new ' : ''}${certFile}: see ${listOf(foreign)}. Whoever trusts only that one refuses these certificates. To sign with it, give a --dir that has it as ca.crt and ca.key`,
    servers.length > 0 &&
      `this CA has servers already: ${listOf(servers)}. To join their cluster, run \`member add\` with --settings-file before the start below`,
  ].filter((warning) => warning !== false);
}

/** Whether this is the `ca.crt` that a member or client got from us. {@link caCopyFor} judges those. */
const isCopy = (path: string): boolean =>
  basename(path) === 'ca.crt' &&
  isPresent(join(path, '../tls.key')) &&
  !isPresent(join(path, '../ca.key'));
