import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { Cleanup } from '../../support/cleanup.js';

/** What all objects of Kubernetes have. */
export interface KubernetesObject {
  /** Items of a list may lack these two. */
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly annotations?: Readonly<Record<string, string>>;
  };
}

export interface List<T = KubernetesObject> {
  readonly metadata: {
    readonly resourceVersion: string;
    readonly continue?: string;
    readonly remainingItemCount?: number;
  };
  readonly items: readonly T[];
}

export interface WatchEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  /** For `ERROR`, a status with a code. */
  readonly object: KubernetesObject & { readonly code?: number };
}

export interface Watch {
  /** All events so far. */
  readonly events: readonly WatchEvent[];
  readonly isOpen: boolean;
}

export interface Answer {
  readonly status: number;
  readonly body: string;
}

export interface ClientOptions {
  readonly url: string;
  /** The CA of the server's certificate, as PEM. */
  readonly authority: Buffer;
  readonly token: string;
}

/** Longer than the API server's own limit of a minute. */
const SILENCE_TIMEOUT_MS = 90_000;

/** Calls an API server with JSON. Paths are those of its API, like `/api/v1/namespaces`. */
export class KubernetesClient {
  readonly #options: ClientOptions;

  constructor(options: ClientOptions) {
    this.#options = options;
  }

  /** An answer with any status is a result. PATCH sends a merge patch. */
  async send(method: string, path: string, body?: unknown): Promise<Answer> {
    const response = await this.#open(method, path, body, SILENCE_TIMEOUT_MS);
    return { status: response.statusCode ?? 0, body: await text(response) };
  }

  /** @throws Error with the server's answer unless it is a success */
  async call<T = KubernetesObject>(method: string, path: string, body?: unknown): Promise<T> {
    const answer = await this.send(method, path, body);
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.body}`);
    return JSON.parse(answer.body);
  }

  get<T = KubernetesObject>(path: string): Promise<T> {
    return this.call('GET', path);
  }

  create<T = KubernetesObject>(path: string, object: unknown): Promise<T> {
    return this.call('POST', path, object);
  }

  /** One watch of a collection, from after a version. It is never started again. */
  async watch(cleanup: Cleanup, path: string, resourceVersion: string): Promise<Watch> {
    const query = `watch=true&resourceVersion=${resourceVersion}`;
    const response = await this.#open('GET', `${path}?${query}`, undefined, 0);
    if (response.statusCode !== 200) throw new Error(`watch ${path}: ${await text(response)}`);
    cleanup.after(() => void response.destroy());
    const watch = { events: [] as WatchEvent[], isOpen: true };
    createInterface({ input: response })
      .on('line', (line) => watch.events.push(JSON.parse(line)))
      // A broken connection shows as `isOpen`.
      .on('error', () => {});
    response.on('close', () => {
      watch.isOpen = false;
    });
    return watch;
  }

  async #open(
    method: string,
    path: string,
    body: unknown,
    timeoutMs: number,
  ): Promise<IncomingMessage> {
    const { url, authority, token } = this.#options;
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const call = request(`${url}${path}`, {
      method,
      ca: authority,
      agent: false,
      timeout: timeoutMs,
      headers: { authorization: `Bearer ${token}`, 'content-type': type },
    });
    call.on('timeout', () => call.destroy(new Error(`${method} ${path}: no answer`)));
    call.end(body === undefined ? undefined : JSON.stringify(body));
    const [response] = await once(call, 'response');
    // From here on, the response reports failures.
    call.on('error', () => {});
    return response;
  }
}
