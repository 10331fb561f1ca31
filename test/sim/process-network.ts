import type { RequestListener } from 'node:http';
import type { Clock } from '../../src/base/clock.js';
import {
  type Answer,
  type PeerNetwork,
  PeerRequestError,
  type RaftTransport,
} from '../../src/peer/index.js';
import type { PeerRequests } from '../../src/peer/network.js';
import type { PeerTransportDependencies, PeerTransportOptions } from '../../src/peer/options.js';
import { askHandler, type HttpRequest } from './http-exchange.js';
import type { Life } from './life.js';
import { RETRANSMIT_MS } from './links.js';
import type { Listening, Question, SimNetwork } from './network.js';
import { SimTransport } from './transport.js';

/** One process's end of the network. */
export class ProcessNetwork implements PeerNetwork {
  readonly #host: string;
  readonly #network: SimNetwork;
  readonly #life: Life;
  readonly #listening: Listening;

  constructor(host: string, network: SimNetwork, life: Life) {
    this.#host = host;
    this.#network = network;
    this.#life = life;
    this.#listening = network.listen(host, life);
  }

  /** From now on questions are answered. */
  serve(handler: RequestListener): void {
    this.#listening.handler = handler;
    for (const ask of this.#listening.waiting.splice(0)) ask();
  }

  createTransport(
    options: PeerTransportOptions,
    { handlers }: Omit<PeerTransportDependencies, 'connector'>,
  ): RaftTransport {
    const transport = new SimTransport(this.#host, options, handlers, this.#network, this.#life);
    this.#listening.transport = transport;
    return transport;
  }

  async addressOf(host: string): Promise<string> {
    return host;
  }

  createRequests({ clock }: { readonly clock: Clock }): PeerRequests {
    let isClosed = false;
    /** Each fails one request. */
    const open = new Set<() => void>();
    return {
      exchange: ({ url, method, path, headers }, { idleMs, totalMs = idleMs }, body) =>
        new Promise<Answer>((resolve, reject) => {
          const end = (answer?: Answer, code?: string): void => {
            open.delete(end);
            cancel();
            if (answer === undefined)
              reject(Object.assign(new PeerRequestError('no answer'), { code }));
            else resolve(answer);
          };
          const cancel = clock.setTimeout(end, totalMs);
          if (isClosed) return end();
          open.add(end);
          const request = {
            method,
            path,
            headers: { Host: `${url.host}:${url.port}`, ...headers },
            body,
            timeoutMs: totalMs,
          };
          const delayMs =
            this.#network.delayMs(`${this.#host}>${url.host}?`) +
            this.#network.transferMs(this.#host, url.host, sizeOf(request)) +
            this.#latenessMs(url.host, request);
          this.#life.later(delayMs, () => this.#deliver(url.host, request, end));
        }),
      close() {
        isClosed = true;
        for (const end of open) end();
      },
    };
  }

  /** That of a request, or of its answer. */
  #latenessMs(host: string, request: Question, answer?: Answer): number {
    const [from, to] = answer ? [host, this.#host] : [this.#host, host];
    const latenessMs = this.#network.latenessMs(from, to, sizeOf(answer ?? request));
    if (latenessMs > RETRANSMIT_MS) this.#network.noteLost(this.#host, host, request);
    return latenessMs;
  }

  #deliver(host: string, request: Question, end: (answer?: Answer, code?: string) => void): void {
    const network = this.#network;
    const asked = network.reach(this.#host, host);
    const isLost = !network.carries(this.#host, host, sizeOf(request));
    const arrives = asked !== undefined && !isLost;
    if (arrives && network.faultOf(this.#host, host)?.refusesNew) end(undefined, 'ECONNREFUSED');
    else if (arrives && asked.life.isHeld && network.stalledForMs(host) !== undefined) {
      asked.life.meet(() => this.#deliver(host, request, end));
    } else if (!arrives || asked.life.isHeld) {
      if (network.refuses(this.#host, host)) end(undefined, 'ECONNREFUSED');
      else network.noteLost(this.#host, host, request);
    } else if (asked.handler === undefined) {
      asked.waiting.push(() => this.#life.later(0, () => this.#deliver(host, request, end)));
    } else {
      network.awaitStreams();
      void askHandler(asked.handler, request).then((answer) => {
        const sizeBytes = sizeOf(answer);
        const isReached = network.reach(this.#host, host) === asked;
        if (isReached && network.carries(host, this.#host, sizeBytes)) {
          const transferMs = network.transferMs(host, this.#host, sizeBytes);
          const delayMs = network.delayMs(`${host}>${this.#host}!`) + transferMs;
          this.#life.later(delayMs + this.#latenessMs(host, request, answer), () => end(answer));
        } else network.noteLost(this.#host, host, request);
      });
    }
  }
}

/** About what a request or an answer takes on the wire. */
function sizeOf({ headers, body }: HttpRequest | Answer): number {
  return JSON.stringify(headers).length + (body?.length ?? 0);
}
