import { type CertificateFiles, TestCa } from '../test/support/certificates.js';
import { findOnPath } from '../test/support/programs.js';
import type { ClientTls } from './load/socket.js';

/** The files of a run's own CA: one certificate for servers, one for clients. */
interface BenchCertificates {
  readonly caFile: string;
  readonly server: CertificateFiles;
  readonly client: ClientTls;
}

let made: BenchCertificates | undefined;

/** Certificates (P-256) for mutual TLS on 127.0.0.1, made when first asked for, removed at the end. */
export function benchCertificates(): BenchCertificates {
  if (made !== undefined) return made;
  if (findOnPath('openssl') === undefined) {
    throw new Error('openssl is not on PATH (Debian package openssl)');
  }
  const authority = TestCa.create({
    after: (undo) => process.once('exit', () => void undo()),
  });
  const { caFile } = authority;
  made = {
    caFile,
    server: authority.issue('server'),
    client: { caFile, ...authority.issue('client') },
  };
  return made;
}

/** The flags with which a server, kvorum or etcd, demands certificates of its clients, or of its peers. */
export function mutualTlsFlags(
  { caFile, server }: BenchCertificates,
  prefix: '--' | '--peer-' = '--',
): string[] {
  return [
    `${prefix}cert-file=${server.certFile}`,
    `${prefix}key-file=${server.keyFile}`,
    `${prefix}trusted-ca-file=${caFile}`,
    `${prefix}client-cert-auth`,
  ];
}
