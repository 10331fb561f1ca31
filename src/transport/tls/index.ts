export { TlsAcceptor, verifiedCertificate } from './acceptor.js';
export { readCaFile } from './ca-pool.js';
export { type CertificateEnd, CertificateEnds } from './certificate-ends.js';
export { TlsConnector } from './connector.js';
export { readTlsClient, type TlsClient, tlsDialer } from './dialer.js';
export { TlsError } from './errors.js';
export { readKeyPair, readPrivateKey } from './key-pair.js';
export { certificateNames, commonName } from './names.js';
export { hasNoCertificate, requiresClientCertificates, type TlsOptions } from './options.js';
export { selfSignedFiles } from './self-signed.js';
export {
  type CertificateRequest,
  checkIssued,
  signAgain,
  signCertificate,
  type Validity,
} from './signing.js';
