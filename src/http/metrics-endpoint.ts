import type { IncomingMessage, ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { errorText } from '../base/errors.js';
import { sendText } from './answers.js';

const CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8; escaping=underscores';

/** How often the metrics were requested, and how many requests are in progress. */
export interface ScrapeCounts {
  readonly succeeded: number;
  readonly failed: number;
  readonly inFlight: number;
}

/** `/metrics`: responds to any HTTP method, with compression if the client supports it. */
export class MetricsEndpoint {
  readonly #render: () => Promise<string>;
  #succeeded = 0;
  #failed = 0;
  #inFlight = 0;
  #rendering: Promise<string> | undefined;

  /** `render` returns the text of all metrics. */
  constructor(render: () => Promise<string>) {
    this.#render = render;
  }

  get counts(): ScrapeCounts {
    return { succeeded: this.#succeeded, failed: this.#failed, inFlight: this.#inFlight };
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    this.#inFlight++;
    this.#answer(request, response).then(
      () => this.#succeeded++,
      (error: unknown) => {
        this.#failed++;
        if (!response.headersSent) sendText(response, 500, `${errorText(error)}\n`);
      },
    );
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    let text: string;
    try {
      text = await this.#renderOnce();
    } finally {
      this.#inFlight--;
    }
    response.setHeader('Content-Type', CONTENT_TYPE);
    if (!takesGzip(request)) {
      response.writeHead(200);
      // A separate write makes the response chunked, like etcd's.
      response.write(text);
      response.end();
      return;
    }
    const packed = await promisify(gzip)(text);
    response.writeHead(200, { 'Content-Encoding': 'gzip', 'Content-Length': packed.length });
    response.end(packed);
  }

  /** Requests that arrive together share a text: a client could ask for hundreds in one packet. */
  #renderOnce(): Promise<string> {
    this.#rendering ??= this.#render().finally(() => {
      this.#rendering = undefined;
    });
    return this.#rendering;
  }
}

function takesGzip(request: IncomingMessage): boolean {
  const accepted = request.headers['accept-encoding'];
  const text = Array.isArray(accepted) ? accepted.join() : (accepted ?? '');
  return text.split(',').some((coding) => /^\s*gzip\s*(;\s*q=(?!0(\.0*)?\s*$).*)?$/.test(coding));
}
