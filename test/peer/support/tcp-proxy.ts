import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import type { Cleanup } from '../../support/cleanup.js';

type Direction = 'toServer' | 'toClient';

interface Link {
  readonly client: Socket;
  readonly server: Socket;
  /** The start of the client's latest request, if it is plain HTTP. */
  requestLine: string;
  isDead: boolean;
}

/** A TCP proxy in front of one port: breaks connections, holds bytes back, lets go again. */
export class TcpProxy {
  readonly #listener: Server;
  readonly #links = new Set<Link>();
  readonly #held = new Set<Direction>();
  readonly port: number;
  #targetPort: number;
  #isCut = false;
  #deadOnArrival: RegExp | undefined;
  /** Bytes that still pass towards the client before the connection breaks. */
  #breakAfterBytes: number | undefined;
  #dropAfterBytes = Number.POSITIVE_INFINITY;
  #delayMs = 0;
  /** How many connections were made. */
  connectionCount = 0;

  static async start(targetPort: number, cleanup: Cleanup): Promise<TcpProxy> {
    const listener = createServer({ noDelay: true }).listen(0, '127.0.0.1');
    await once(listener, 'listening');
    const proxy = new TcpProxy(listener, targetPort);
    cleanup.after(() => proxy.close());
    return proxy;
  }

  constructor(listener: Server, targetPort: number) {
    this.#listener = listener;
    this.#targetPort = targetPort;
    this.port = (listener.address() as AddressInfo).port;
    listener.on('connection', (client) => this.#connect(client));
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** Refuses new connections until {@link mend}. */
  refuse(): void {
    this.#isCut = true;
  }

  /** Refuses and breaks everything until {@link mend}. */
  cut(): void {
    this.refuse();
    this.breakAll();
  }

  /** Swallows what goes in one direction, connections staying open, until {@link mend}. */
  hold(direction: Direction): void {
    this.#held.add(direction);
    for (const link of this.#links) this.#apply(link);
  }

  /**
   * The open connections whose latest request matches pass nothing any more, not even their end, as when a firewall has
   * forgotten them.
   */
  drop(request = /^/): void {
    for (const link of this.#links) if (request.test(link.requestLine)) link.isDead = true;
  }

  /** Like {@link drop}, and also for new requests, until {@link mend}. */
  block(request = /^/): void {
    this.#deadOnArrival = request;
    this.drop(request);
  }

  /** Drops the first connection whose client has sent more than so many bytes. */
  dropAfter(sizeBytes: number): void {
    this.#dropAfterBytes = sizeBytes;
  }

  /** Delays what the server sends. */
  delay(delayMs: number): void {
    this.#delayMs = delayMs;
  }

  mend(): void {
    this.#isCut = false;
    this.#deadOnArrival = undefined;
    this.#held.clear();
    for (const link of this.#links) this.#apply(link);
  }

  /** Breaks each connection in the middle of what the server sends, after so many bytes. */
  breakAfter(sizeBytes: number | undefined): void {
    this.#breakAfterBytes = sizeBytes;
  }

  breakAll(): void {
    for (const { client, server } of this.#links) {
      client.destroy();
      server.destroy();
    }
  }

  async close(): Promise<void> {
    this.breakAll();
    await new Promise((resolve) => this.#listener.close(resolve));
  }

  #connect(client: Socket): void {
    this.connectionCount++;
    if (this.#isCut) {
      client.destroy();
      return;
    }
    const server = connect({ port: this.#targetPort, host: '127.0.0.1', noDelay: true });
    const link = { client, server, requestLine: '', isDead: false };
    this.#links.add(link);
    const close = () => {
      if (link.isDead) return;
      client.destroy();
      server.destroy();
      this.#links.delete(link);
    };
    for (const socket of [client, server]) {
      socket.on('error', close);
      socket.on('close', close);
    }
    client.on('data', (chunk: Buffer) => {
      const line = /^(GET|POST) \S+/.exec(chunk.toString('latin1', 0, 100))?.[0];
      link.requestLine = line ?? link.requestLine;
      link.isDead ||= this.#deadOnArrival?.test(link.requestLine) === true;
      if (link.isDead) return;
      server.write(chunk);
      if (client.bytesRead <= this.#dropAfterBytes) return;
      link.isDead = true;
      this.#dropAfterBytes = Number.POSITIVE_INFINITY;
    });
    let passedBytes = 0;
    server.on('data', (chunk: Buffer) => {
      if (link.isDead) return;
      const limit = this.#breakAfterBytes;
      if (limit !== undefined && passedBytes + chunk.length > limit) {
        client.write(chunk.subarray(0, limit - passedBytes), close);
        server.pause();
        return;
      }
      passedBytes += chunk.length;
      if (this.#delayMs === 0) client.write(chunk);
      else setTimeout(() => client.writable && client.write(chunk), this.#delayMs);
    });
    this.#apply(link);
  }

  #apply({ client, server }: Link): void {
    if (this.#held.has('toServer')) client.pause();
    else client.resume();
    if (this.#held.has('toClient')) server.pause();
    else server.resume();
  }
}
