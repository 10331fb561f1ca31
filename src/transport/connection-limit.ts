import type { Socket } from 'node:net';

export interface ConnectionLimitOptions {
  /**
   * When the limit is reached, a new connection replaces the one that has been silent for the
   * longest time. Otherwise it is refused, and a client that opens enough connections locks out all
   * others.
   */
  readonly replacesSilent?: boolean;
}

/** A limit of open connections that several listeners share. */
export class ConnectionLimit {
  readonly maxConnections: number;
  readonly #replacesSilent: boolean;
  #open = 0;
  /** The connections that may be replaced, with the bytes that each had transferred when it was last examined. */
  readonly #replaceable = new Map<Socket, number>();

  constructor(maxConnections: number, { replacesSilent = false }: ConnectionLimitOptions = {}) {
    this.maxConnections = maxConnections;
    this.#replacesSilent = replacesSilent;
  }

  get isFull(): boolean {
    return this.#open >= this.maxConnections;
  }

  /** Counts a connection until it is closed. */
  add(socket: Socket): void {
    this.#open++;
    if (this.#replacesSilent) this.#replaceable.set(socket, 0);
    socket.once('close', () => {
      this.#open--;
      this.#replaceable.delete(socket);
    });
  }

  /** Never replaces this connection. With TLS, `socket` is not the one that was added, but has its addresses. */
  keep(socket: Socket): void {
    for (const open of this.#replaceable.keys()) {
      if (open.remotePort !== socket.remotePort) continue;
      if (open.remoteAddress === socket.remoteAddress) this.#replaceable.delete(open);
    }
  }

  /**
   * Returns the connection that the caller should close for a new one: the first that has been silent since it was
   * last examined, or else the one that has transferred least. Undefined if all must stay.
   */
  takeQuietest(): Socket | undefined {
    let quietest: Socket | undefined;
    let fewestBytes = Number.POSITIVE_INFINITY;
    let unexamined = this.#replaceable.size;
    for (const [socket, knownBytes] of this.#replaceable) {
      if (unexamined-- === 0) break;
      const bytes = socket.bytesRead + socket.bytesWritten;
      if (bytes - knownBytes < fewestBytes) {
        fewestBytes = bytes - knownBytes;
        quietest = socket;
      }
      if (fewestBytes === 0) break;
      // It goes to the end, so the others are examined before it the next time.
      this.#replaceable.delete(socket);
      this.#replaceable.set(socket, bytes);
    }
    if (quietest !== undefined) this.#replaceable.delete(quietest);
    return quietest;
  }
}
