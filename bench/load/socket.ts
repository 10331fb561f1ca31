import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';

/** What a client shows a server over mutual TLS; paths of PEM files. */
export interface ClientTls {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/**
 * As Go's clients offer them (crypto/tls with AES in hardware): etcd's users are such clients, and an
 * OpenSSL server takes what the client names first.
 */
const CIPHERS = 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256';

/** All plain sockets read into this: a new buffer for every 64 KiB costs a lister as much CPU time as its server. */
const INPUT = Buffer.allocUnsafeSlow(512 * 1024);

/** Loading the certificates costs a client more than its handshake, so it is done once. */
const contexts = new WeakMap<ClientTls, SecureContext>();

function contextOf(tls: ClientTls): SecureContext {
  const context =
    contexts.get(tls) ??
    createSecureContext({
      ca: readFileSync(tls.caFile),
      cert: readFileSync(tls.certFile),
      key: readFileSync(tls.keyFile),
      ciphers: CIPHERS,
      minVersion: 'TLSv1.3',
    });
  contexts.set(tls, context);
  return context;
}

/**
 * Connects to 127.0.0.1, with `tls` over mutual TLS, and says HTTP/2 by ALPN then. Listen for `data` at once; a chunk
 * is valid during the event only.
 */
export async function openSocket(port: number, tls: ClientTls | undefined): Promise<Socket> {
  if (tls === undefined) {
    const callback = (sizeBytes: number): boolean => {
      socket.emit('data', INPUT.subarray(0, sizeBytes));
      return true;
    };
    const onread = { buffer: INPUT, callback };
    const socket = connectTcp({ host: '127.0.0.1', port, noDelay: true, onread });
    await once(socket, 'connect');
    return socket;
  }
  const socket = connectTls({
    host: '127.0.0.1',
    port,
    secureContext: contextOf(tls),
    ALPNProtocols: ['h2'],
  });
  socket.setNoDelay(true);
  await once(socket, 'secureConnect');
  return socket;
}
