import type { RequestListener, Server } from 'node:http';
import type { Http2Server } from 'node:http2';
import type { Socket } from 'node:net';
import type { Clock } from '../base/clock.js';
import { answerWhileStarting, isProbe } from '../http/index.js';
import type { StartActivity } from '../server/index.js';
import type { ConnectionHandlers } from '../transport/index.js';
import { createHttp1Server, createPlainHttp2Server } from './http-servers.js';

/** Most starts finish before this; then the member itself answers the probes. */
const PATIENCE_MS = 500;

/** Answers health checks while the member is starting. All other connections wait. */
export class ProbesWhileStarting {
  readonly #clock: Clock;
  readonly #isRepairing: () => boolean;
  readonly #activity: StartActivity | undefined;
  readonly #handler: RequestListener = (request, response) =>
    answerWhileStarting(request, response, this.#isRepairing(), this.#member, this.#activity);
  #member: RequestListener | undefined;
  #http1: Server | undefined;
  #http2: Http2Server | undefined;

  constructor(clock: Clock, isRepairing: () => boolean = () => false, activity?: StartActivity) {
    this.#activity = activity;
    this.#clock = clock;
    this.#isRepairing = isRepairing;
  }

  /**
   * After a delay, examines a connection that nobody has read from. `claim` removes it from the waiting
   * connections and returns whether it was still waiting.
   */
  expect(socket: Socket, protocol: keyof ConnectionHandlers, claim: () => boolean): void {
    // gRPC has its own health service; its clients wait for the member.
    if (protocol === 'http2') return;
    const cancel = this.#clock.setTimeout(() => {
      socket.removeListener('close', cancel);
      if (protocol === 'http1' && !beginsWithProbe(socket, this.#isRepairing())) return;
      if (!claim()) return;
      if (protocol === 'http1') this.#serverOfHttp1().emit('connection', socket);
      else this.#serverOfHttp2().emit('connection', socket);
    }, PATIENCE_MS);
    socket.once('close', cancel);
  }

  attach(member: RequestListener): void {
    this.#member = member;
  }

  close(): void {
    this.#http1?.closeAllConnections();
    this.#http1?.close();
  }

  #serverOfHttp1(): Server {
    this.#http1 ??= createHttp1Server({ handler: this.#handler });
    return this.#http1;
  }

  #serverOfHttp2(): Http2Server {
    if (this.#http2 === undefined) {
      this.#http2 = createPlainHttp2Server({ handler: this.#handler });
      // Close the connection after this request, so that the next one can reach the member itself.
      this.#http2.on('session', (session) => session.once('stream', () => session.close()));
    }
    return this.#http2;
  }
}

function beginsWithProbe(socket: Socket, isRepairing: boolean): boolean {
  const first: Buffer | null = socket.read();
  if (first === null) return false;
  socket.unshift(first);
  return isProbe(first, isRepairing);
}
