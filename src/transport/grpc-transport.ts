import type { Socket } from 'node:net';
import type { ClientIdentity } from './handler.js';

export interface GrpcTransportOptions {
  /** Size limit of messages from clients. */
  readonly maxReceiveBytes: number;
  readonly maxConcurrentStreams: number;
  /** Minimum interval of clients' keepalive pings; clients that ping more often are disconnected. */
  readonly keepaliveMinTimeMs: number;
  /** Interval of the server's pings on idle connections; 0: never. */
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** A gRPC transport: handles calls on the connections passed to it. */
export interface GrpcTransport {
  /**
   * Takes over an HTTP/2 connection of a client; some data may already be waiting. `client` is the identity
   * for its calls. `canReconnect`: see `ConnectionHandlers`.
   */
  accept(socket: Socket, client?: ClientIdentity, canReconnect?: boolean): void;
  /** Ends all calls and connections. */
  close(): void;
  /**
   * Asks all clients to disconnect: calls in progress are finished, and no new ones accepted. Resolves when
   * all connections are closed. This takes at most `timeoutMs`, or a multiple of it while `hasPendingCalls` reports
   * unfinished unary calls.
   */
  drain(timeoutMs: number, hasPendingCalls?: () => boolean): Promise<void>;
}
