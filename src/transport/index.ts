import type { createGrpcJsCarrier } from './grpc-js-carrier.js';

export type { Carrier, CarrierOptions } from './carrier.js';
export { clientIdentity } from './client-identity.js';
export { ConnectionLimit } from './connection-limit.js';

/** Loads the reference transport. Few servers need it, and it takes a tenth of a second. */
export async function loadGrpcJsCarrier(): Promise<typeof createGrpcJsCarrier> {
  return (await import('./grpc-js-carrier.js')).createGrpcJsCarrier;
}

export {
  type AccessLevel,
  bytesOf,
  type CallContext,
  type ClientIdentity,
  fetchBytes,
  type Message,
  type MessageSource,
  type Precedence,
  type Responder,
  type RpcMethod,
  type StreamCall,
  type StreamMethod,
  type StreamReceiver,
  type Supply,
  supplyOf,
  type UnaryMethod,
} from './handler.js';
export {
  createHttp2Carrier,
  type Http2CarrierDependencies,
  type Http2CarrierOptions,
} from './http2/carrier.js';
export { DEFAULT_HTTP2_LIMITS, type Http2Limits } from './http2/limits.js';
export { MemoryBudget, MemoryShare } from './http2/memory-budget.js';
export {
  type ConnectionHandlers,
  type ListenAddress,
  type Listener,
  listen,
  sortConnection,
} from './listener.js';
export {
  SLOW_STREAM_TIMEOUT_MS,
  slowStreamError,
  unexpected,
  unreadableResponseError,
} from './stream-errors.js';
export {
  type CertificateEnd,
  CertificateEnds,
  type CertificateRequest,
  certificateNames,
  checkIssued,
  checkServerName,
  commonName,
  hasNoCertificate,
  indicatedName,
  readAuthorityFile,
  readKeyPair,
  readPrivateKey,
  readTlsClient,
  requiresClientCertificates,
  selfSignedFiles,
  signAgain,
  signCertificate,
  systemAuthorities,
  TlsAcceptor,
  type TlsClient,
  TlsConnector,
  TlsError,
  type TlsOptions,
  tlsDialer,
  type Validity,
} from './tls/index.js';
