export {
  TlsAcceptor,
  type TlsAcceptorDependencies,
  type TlsAcceptorOptions,
  verifiedCertificate,
} from './acceptor.js';
export { readCaFile } from './ca-pool.js';
export { type CertificateEnd, CertificateEnds } from './certificate-ends.js';
export { TlsConnector, type TlsConnectorDependencies } from './connector.js';
export { type Dialer, readTlsClient, type TlsClient, tlsDialer } from './dialer.js';
export { TlsError } from './errors.js';
export { readKeyPair, readPrivateKey } from './key-pair.js';
export { certificateNames, checkServerName, commonName, indicatedName } from './names.js';
export { hasNoCertificate, requiresClientCertificates, type TlsOptions } from './options.js';
export { type SelfSignedFiles, type SelfSignedOptions, selfSignedFiles } from './self-signed.js';
export { guardSocket } from './sent-certificates.js';
export {
  type CertificateRequest,
  checkIssued,
  signAgain,
  signCertificate,
  type Validity,
} from './signing.js';
export { systemCas } from './system-cas.js';
