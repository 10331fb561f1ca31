/**
 * A server that expects TLS closes a plain connection silently, and a plain server may do the same
 * with TLS. Only a second connection of the other kind distinguishes this from a server that is
 * stopping.
 */

import type { Socket } from 'node:net';
import { GrpcCode } from '../../../base/errors.js';
import { Http2Client } from './http2-client.js';
import { CallError } from './status.js';

/** Waiting for this server is of no use. */
export class WrongTransportError extends CallError {
  /** `authority` is its host and port, or the path of its socket. */
  constructor(authority: string, isUnix: boolean, requiresTls: boolean) {
    const scheme = `${isUnix ? 'unix' : 'http'}${requiresTls ? 's' : ''}`;
    const url = `${scheme}://${authority}`;
    const text = requiresTls
      ? `${authority} requires TLS: use ${url} with --cacert, and --cert and --key if it wants a client certificate`
      : `${authority} does not use TLS: use ${url}`;
    super(GrpcCode.failedPrecondition, text);
    this.message = text;
  }
}

/** Whether the server answers to the start of TLS. Nothing else is sent, so nothing is verified. */
export async function speaksTls(
  open: () => Promise<Socket>,
  host: string,
  timeoutMs: number,
): Promise<boolean> {
  const { dialTls, trustAnyone } = await import('./tls-socket.js');
  const socket = dialTls({ socket: await open(), host }, trustAnyone());
  using _timer = setTimeout(() => socket.destroy(), timeoutMs);
  try {
    return await new Promise((resolve) => {
      socket.on('secureConnect', () => resolve(true));
      // With TLS 1.2, a server that wants a certificate ends the handshake with an alert.
      socket.on('error', ({ message }) => resolve(message.includes(' alert ')));
      socket.on('close', () => resolve(false));
    });
  } finally {
    socket.destroy();
  }
}

/** Whether the server answers to the start of HTTP/2 without TLS. */
export async function speaksPlain(
  open: () => Promise<Socket>,
  timeoutMs: number,
): Promise<boolean> {
  const client = new Http2Client(await open());
  const close = (): void => client.close(new Error('the probe is over'));
  using _timer = setTimeout(close, timeoutMs);
  try {
    await client.opened;
    return true;
  } catch {
    return false;
  } finally {
    close();
  }
}
