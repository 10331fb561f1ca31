import { GrpcCode } from '../../../base/errors.js';
import type { CallOptions, Channel } from './channel.js';
import { CallError } from './status.js';
import type { RpcStream } from './stream.js';

export interface ServersOptions {
  readonly endpoints: readonly string[];
  readonly connect: (endpoint: string) => Channel;
  /** 0: the default. */
  readonly dialTimeoutMs: number;
}

const DEFAULT_DIAL_TIMEOUT_MS = 2000;
const RETRY_PAUSE_MS = 25;

/**
 * Chooses the server for calls. With several endpoints it uses the first that serves, and switches
 * when that one is lost or cannot serve. A single endpoint is always used.
 */
export class Servers {
  readonly #options: ServersOptions;
  readonly #only: Channel | undefined;
  #choice: Promise<Channel | undefined> | undefined;
  #chosen: Channel | undefined;
  #lastFailure: string | undefined;

  constructor(options: ServersOptions) {
    this.#options = options;
    const [only = '', ...others] = options.endpoints;
    this.#only = others.length === 0 ? options.connect(only) : undefined;
  }

  /** Why no server could be reached so far; undefined if one could. */
  get lastFailure(): string | undefined {
    return this.#only === undefined ? this.#lastFailure : this.#only.lastFailure;
  }

  /**
   * Starts a call, once there is a connection.
   * @throws CallError when the deadline passes before
   */
  async call(path: string, options: CallOptions): Promise<RpcStream> {
    if (this.#only !== undefined) return this.#only.call(path, options);
    const channel = await this.#serving(options.deadlineMs);
    const stream = await channel.call(path, options);
    stream.onFailure = ({ code }) => {
      if (code === GrpcCode.unavailable) this.#leave(channel);
    };
    return stream;
  }

  /** Whether a connection was made within `timeoutMs`. */
  async isReachable(timeoutMs: number): Promise<boolean> {
    if (this.#only !== undefined) return this.#only.isReachable(timeoutMs);
    return this.#serving(performance.now() + timeoutMs).then(
      () => true,
      () => false,
    );
  }

  close(): void {
    this.#only?.close();
    this.#chosen?.close();
  }

  async #serving(deadlineMs: number): Promise<Channel> {
    for (;;) {
      // Calls that begin together wait for the same choice.
      const choice = this.#choice ?? this.#choose(deadlineMs);
      this.#choice = choice;
      const channel = await choice;
      if (channel?.isConnected) return channel;
      if (this.#choice === choice) this.#choice = undefined;
      if (performance.now() + RETRY_PAUSE_MS >= deadlineMs) {
        throw new CallError(GrpcCode.deadlineExceeded, '');
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSE_MS));
    }
  }

  /**
   * Connects to all, and keeps the first that serves. Members that are equally quick take turns,
   * since each time another one is tried first. A learner is used only if no other member serves.
   */
  async #choose(deadlineMs: number): Promise<Channel | undefined> {
    const { endpoints, connect, dialTimeoutMs } = this.#options;
    const timeoutMs = Math.min(
      dialTimeoutMs || DEFAULT_DIAL_TIMEOUT_MS,
      Math.max(deadlineMs - performance.now(), 0),
    );
    const start = Math.floor(Math.random() * endpoints.length);
    const channels = [...endpoints.slice(start), ...endpoints.slice(0, start)].map(connect);
    let learner: Channel | undefined;
    const attempts = channels.map(async (channel) => {
      if (!(await channel.isReachable(timeoutMs))) throw new Error('it cannot be reached');
      if (!(await isLearner(channel, timeoutMs))) return channel;
      learner = channel;
      throw new Error('it is a learner');
    });
    const chosen = await Promise.any(attempts).catch(() => learner);
    const failures = channels.flatMap(({ lastFailure }) => lastFailure ?? []);
    const [wrong, ...otherWrong] = channels.flatMap(({ wrongTransport }) => wrongTransport ?? []);
    this.#lastFailure = chosen === undefined ? (wrong?.message ?? failures[0]) : undefined;
    for (const channel of channels) if (channel !== chosen) channel.close();
    if (otherWrong.length === channels.length - 1) throw wrong;
    this.#chosen = chosen;
    return chosen;
  }

  #leave(channel: Channel): void {
    if (this.#chosen !== channel) return;
    this.#chosen = undefined;
    this.#choice = undefined;
    channel.close();
  }
}

/** Learners refuse nearly all calls. This call is cheap for voters, and needs no permission. */
async function isLearner(channel: Channel, timeoutMs: number): Promise<boolean> {
  try {
    const options = { deadlineMs: performance.now() + timeoutMs, metadata: {} };
    const stream = await channel.call('/etcdserverpb.Cluster/MemberList', options);
    stream.write(Buffer.alloc(0));
    stream.halfClose();
    for await (const _ of stream);
    return false;
  } catch (error) {
    return error instanceof CallError && error.details.endsWith('not supported for learner');
  }
}
