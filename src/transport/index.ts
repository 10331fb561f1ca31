import type { createGrpcJsTransport } from './grpc-js-transport.js';

export { clientIdentity } from './client-identity.js';
export { ConnectionLimit } from './connection-limit.js';
export type { GrpcTransport } from './grpc-transport.js';

/** Loads the reference transport. Few servers need it, and it takes a tenth of a second. */
export async function loadGrpcJsTransport(): Promise<typeof createGrpcJsTransport> {
  return (await import('./grpc-js-transport.js')).createGrpcJsTransport;
}

export {
  type AccessLevel,
  bytesOf,
  type CallContext,
  type ClientIdentity,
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
export { DEFAULT_HTTP2_LIMITS } from './http2/limits.js';
export { MemoryBudget, MemoryShare } from './http2/memory-budget.js';
export { createHttp2Transport, type Http2TransportOptions } from './http2/transport.js';
export {
  type ConnectionHandlers,
  type ListenAddress,
  type Listener,
  listen,
  sortConnection,
} from './listener.js';
export { resetConnection } from './reset.js';
export {
  SLOW_STREAM_TIMEOUT_MS,
  sizeError,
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
  commonName,
  hasNoCertificate,
  readCaFile,
  readKeyPair,
  readPrivateKey,
  readTlsClient,
  requiresClientCertificates,
  selfSignedFiles,
  signAgain,
  signCertificate,
  TlsAcceptor,
  type TlsClient,
  TlsConnector,
  TlsError,
  type TlsOptions,
  tlsDialer,
  type Validity,
} from './tls/index.js';
