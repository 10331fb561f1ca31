import { reachable } from '../../config/index.js';
import type { BoundUrls, RunningServer } from '../../embed/index.js';
import { stayAwake } from '../awake.js';
import type { FlagValues } from '../settings.js';
import { MemberThread } from './thread.js';

/** A member of a cluster. It keeps its address and data when it is stopped or restarted. */
export interface ClusterMember {
  /** `member1` for the first one. */
  readonly name: string;
  /** URL for clients. */
  readonly url: string;
  /**
   * Stops the member cleanly: it transfers its leadership and closes its connections. New connections are
   * refused.
   */
  stop(): Promise<void>;
  /**
   * Starts the member again; stops it first if it is running. Resolves when it serves clients, which needs a
   * majority of running members.
   */
  restart(): Promise<void>;
  /**
   * Freezes the member, like a machine that hangs: connections stay open, but no data arrives. Clients notice
   * it only by their own timeouts. If the member was the leader, the others elect a new one.
   */
  pause(): Promise<void>;
  /** Continues a paused member. */
  resume(): void;
}

export interface ThreadedMemberOptions {
  readonly name: string;
  readonly flags: FlagValues;
  readonly log: string | undefined;
}

/** A {@link ClusterMember} that runs in a thread. Each start creates a new thread. */
export class ThreadedMember implements ClusterMember {
  readonly name: string;
  readonly #options: ThreadedMemberOptions;
  #thread: MemberThread | undefined;
  #bound: BoundUrls | undefined;
  #uiUrls: readonly string[] = [];
  #initialCluster = '';
  /** Number of stop and start calls so far. Only the latest one takes effect. */
  #orders = 0;
  #isOver = false;

  constructor(options: ThreadedMemberOptions) {
    this.#options = options;
    this.name = options.name;
  }

  get url(): string {
    return reachable(this.#bound?.clientUrls[0] ?? '');
  }

  /** Of the web UI, if the flags ask for one. */
  get uiUrl(): string | undefined {
    return this.#uiUrls[0];
  }

  get isServing(): boolean {
    return this.#thread?.isServing === true;
  }

  get isPaused(): boolean {
    return this.#thread?.isPaused === true;
  }

  /** Starts the thread and returns the member's addresses, which never change. */
  async bind(): Promise<BoundUrls> {
    if (this.#isOver) throw new Error('the cluster is stopped');
    const urls = {
      'listen-client-urls': this.#bound?.clientUrls.join(),
      'listen-peer-urls': this.#bound?.peerUrls.join(),
      ...(this.#uiUrls.length > 0 && {
        'listen-ui-urls': this.#uiUrls.map((url) => url.replace(/\/ui$/, '')).join(),
      }),
    };
    const flags = this.#bound === undefined ? {} : urls;
    const { flags: own, log } = this.#options;
    this.#thread = new MemberThread({ flags: { ...own, ...flags }, log });
    this.#bound = await this.#thread.bound();
    return this.#bound;
  }

  /** Continues the start; resolves when the member serves clients. */
  async join(initialCluster: string): Promise<void> {
    this.#initialCluster = initialCluster;
    this.#uiUrls = (await this.#thread?.join(initialCluster))?.pageUrls ?? [];
  }

  stop(): Promise<void> {
    this.#orders++;
    return stayAwake(async () => this.#thread?.stop());
  }

  restart(): Promise<void> {
    const order = ++this.#orders;
    return stayAwake(async () => {
      await this.#thread?.stop();
      if (order !== this.#orders) throw new Error(`${this.name} was stopped again`);
      await this.bind();
      await this.join(this.#initialCluster);
    });
  }

  pause(): Promise<void> {
    return stayAwake(async () => this.#serving.pause());
  }

  resume(): void {
    this.#thread?.resume();
  }

  /** Ends the thread at once, without saving data. */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#thread?.end();
  }

  async empty(): Promise<void> {
    await this.#serving.empty();
  }

  async leadership(): Promise<RunningServer['leadership']> {
    return this.#serving.leadership();
  }

  get #serving(): MemberThread {
    const thread = this.#thread;
    if (thread?.isServing !== true) throw new Error(`${this.name} is not running`);
    return thread;
  }
}
