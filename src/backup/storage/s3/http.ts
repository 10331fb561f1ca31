import type { ClientRequest } from 'node:http';
import { Readable } from 'node:stream';
import { createSecureContext, type SecureContext } from 'node:tls';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import type { Clock } from '../../../base/clock.js';
import { proxyFor } from '../../../base/go/proxy.js';
import { agentsFor } from './agents.js';

/** For calls that name no time of their own: those for credentials. */
const DEFAULT_STALL_MS = 10_000;
/** A body is sent in blocks of this size, each of which counts as progress. */
const BLOCK_BYTES = 64 << 10;
/** Answers are kept in memory. The largest that is asked for has a quarter of this. */
const MAX_ANSWER_BYTES = 64 << 20;

type Handle = NodeHttpHandler['handle'];
export type HttpRequest = Parameters<Handle>[0];
export type HttpResponse = Awaited<ReturnType<Handle>>['response'];

export interface HttpOptions {
  readonly abortSignal?: AbortSignal;
  /** The SDK's name. Here it is the longest time without progress. */
  readonly requestTimeout?: number;
}

/** Nothing was sent or received for too long. */
export class StallError extends Error {
  override readonly name = 'StallError';
}

/** The body of an answer that has arrived completely. */
export class WholeBody extends Readable {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    super();
    this.bytes = bytes;
  }

  override _read(): void {
    this.push(this.bytes);
    this.push(null);
  }
}

/**
 * Sends the SDK's requests. It adds what the SDK lacks: the proxies of `HTTPS_PROXY`, `HTTP_PROXY`
 * and `NO_PROXY`, private CAs, and a timeout that counts only time without progress.
 */
export class S3Http {
  readonly #clock: Pick<Clock, 'setTimeout'>;
  readonly #trust: { readonly secureContext?: SecureContext };
  /** By the URL of their proxy; '' for none. */
  readonly #handlers = new Map<string, NodeHttpHandler>();

  constructor(cas: string[] | undefined, clock: Pick<Clock, 'setTimeout'>) {
    this.#clock = clock;
    this.#trust = cas ? { secureContext: createSecureContext({ ca: cas }) } : {};
  }

  /** Resolves when the whole answer is there; its body is a {@link WholeBody}. */
  async handle(
    request: HttpRequest,
    { abortSignal, requestTimeout: stallMs = DEFAULT_STALL_MS }: HttpOptions = {},
  ): Promise<{ response: HttpResponse }> {
    abortSignal?.throwIfAborted();
    const ending = new AbortController();
    const abort = (): void => ending.abort(abortSignal?.reason);
    const stall = (): void =>
      ending.abort(new StallError(`nothing was sent or received for ${stallMs / 1000} s`));
    let cancelTimer = (): void => {};
    let isDone = false;
    const onProgress = (): void => {
      cancelTimer();
      if (!isDone) cancelTimer = this.#clock.setTimeout(stall, stallMs);
    };
    abortSignal?.addEventListener('abort', abort);
    onProgress();
    try {
      if (request.body instanceof Uint8Array) {
        request.body = Readable.from(blocksOf(request.body, onProgress), { objectMode: false });
      }
      const handler = this.#handlerFor(request);
      const { response } = await handler.handle(request, { abortSignal: ending.signal });
      const { req: sent }: { req: ClientRequest } = response.body;
      // MinIO closes the connection after it has refused a write, without saying so.
      if (response.statusCode >= 400 && request.method === 'PUT') sent.shouldKeepAlive = false;
      response.body = new WholeBody(await collect(response.body, onProgress));
      return { response };
    } catch (error) {
      throw ending.signal.aborted ? ending.signal.reason : error;
    } finally {
      isDone = true;
      cancelTimer();
      abortSignal?.removeEventListener('abort', abort);
    }
  }

  /** Closes all connections. */
  destroy(): void {
    for (const handler of this.#handlers.values()) handler.destroy();
  }

  #handlerFor({ protocol, hostname, port }: HttpRequest): NodeHttpHandler {
    const target = new URL(`${protocol}//${hostname}${port ? `:${port}` : ''}`);
    const proxy = proxyFor(target, process.env)?.href ?? '';
    if (proxy !== '' && !/^https?:/.test(proxy)) {
      throw new Error(`only http and https proxies are supported: add ${hostname} to NO_PROXY`);
    }
    const options = { keepAlive: true, ...this.#trust };
    const handler = this.#handlers.get(proxy) ?? new NodeHttpHandler(agentsFor(proxy, options));
    this.#handlers.set(proxy, handler);
    return handler;
  }
}

function* blocksOf(body: Uint8Array, onProgress: () => void): Generator<Uint8Array> {
  for (let start = 0; start < body.length; start += BLOCK_BYTES) {
    yield body.subarray(start, start + BLOCK_BYTES);
    onProgress();
  }
}

async function collect(body: AsyncIterable<Buffer>, onProgress: () => void): Promise<Buffer> {
  const blocks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const block of body) {
    onProgress();
    blocks.push(block);
    sizeBytes += block.length;
    if (sizeBytes > MAX_ANSWER_BYTES) throw new Error('the answer is larger than was asked for');
  }
  return Buffer.concat(blocks, sizeBytes);
}
