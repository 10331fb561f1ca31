import { Watch, WatchRequest, WatchResponse } from '../../src/proto/generated/etcdserverpb.js';
import type { GuardedServer } from '../../src/start/index.js';
import { KNOBS } from '../support/limits.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';
import type { SimStream } from './stream.js';
import { type MemberFacts, type Rights, WatchModel, type Wish } from './watch-model.js';

/** A field of 127 bytes that has none. */
const MALFORMED = Buffer.from([0x0a, 0x7f]);
const PROGRESS_REQUEST = WatchRequest.encode({ progressRequest: {} });
const FRAGMENT_LIMIT = KNOBS.find(({ name }) => name === 'watch.MAX_FRAGMENT_BYTES');
/** The largest request, and etcd's margin. */
const LARGEST_FRAGMENT_BYTES = 2 ** 21;

export interface WatchSessionOptions {
  /** `user` may read `group/` while it has its role (users.ts). */
  readonly user: 'root' | 'user';
  /** The transport takes responses in parts of this size. */
  readonly partBytes: number;
}

/** One Watch stream at one member, with the model that checks its responses. */
export class WatchSession implements MemberFacts {
  readonly model = new WatchModel(this);
  readonly user: WatchSessionOptions['user'];
  readonly client: SimClient;
  readonly stream: SimStream | undefined;
  readonly rights: Rights[] = [];
  readonly fragmentLimitBytes = Math.min(LARGEST_FRAGMENT_BYTES, FRAGMENT_LIMIT?.value ?? 0);
  mayLoseEvents = false;
  isOver = false;
  readonly #machine: SimMachine;
  readonly #server: GuardedServer;
  #isHalfClosed = false;
  #failure: unknown;

  constructor(
    { user, partBytes }: WatchSessionOptions,
    machine: SimMachine,
    server: GuardedServer,
    scheduler: Scheduler,
  ) {
    this.#machine = machine;
    this.#server = server;
    this.user = user;
    this.client = new SimClient(machine, scheduler, user);
    this.#noteRights();
    if (user !== 'root') server.auth.observe({ changed: () => this.#noteRights() });
    this.stream = this.client.open(Watch.methods.watch.path, {
      requiresLeader: user === 'user',
      take: (message) => this.#take(message),
      ended: (reason) => {
        this.isOver = true;
        if (reason === '') this.#failure ??= new Error('a watch stream ends without an error');
      },
    });
    if (this.stream === undefined) this.isOver = true;
    else this.stream.partBytes = partBytes;
  }

  get revision(): number {
    return this.#server.store.revision;
  }

  get compactedRevision(): number {
    return this.#server.store.compactedRevision;
  }

  /** Whether requests can be sent. */
  get isOpen(): boolean {
    return !this.isOver && !this.#isHalfClosed;
  }

  /** Throws what was found wrong. Call it after everything that happens, so that it sees each fault of the disk. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const { disk, hasDamagedStore } = this.#machine;
    if (disk.isUnreadable || hasDamagedStore) this.mayLoseEvents = true;
  }

  create(wish: Wish): void {
    if (!this.isOpen) return;
    this.model.create(wish);
    const range = { key: Buffer.from(wish.key), rangeEnd: Buffer.from(wish.rangeEnd) };
    const createRequest = { ...wish, ...range, filters: [...wish.filters] };
    this.stream?.send(WatchRequest.encode({ createRequest }));
  }

  cancel(watchId: bigint): void {
    if (!this.isOpen) return;
    this.model.cancel(watchId);
    this.stream?.send(WatchRequest.encode({ cancelRequest: { watchId } }));
  }

  requestProgress(): void {
    if (!this.isOpen) return;
    this.model.requestProgress();
    this.stream?.send(PROGRESS_REQUEST);
  }

  /** The watches go on. */
  halfClose(): void {
    if (this.isOpen) this.stream?.halfClose();
    this.#isHalfClosed = true;
  }

  /** This ends the stream. The model does not hear of the request after it, so an answer to that is a failure. */
  sendMalformed(): void {
    if (!this.isOpen) return;
    this.#isHalfClosed = true;
    this.stream?.send(MALFORMED);
    this.stream?.send(WatchRequest.encode({ createRequest: { key: Buffer.from('late') } }));
  }

  /** The member finds no memory for its next responses of at least this size. */
  failWrites(count: number, leastBytes: number): void {
    this.mayLoseEvents = true;
    if (this.stream !== undefined) this.stream.failingWrites = { count, leastBytes };
  }

  close(): void {
    this.isOver = true;
    this.stream?.cancel();
  }

  #take(message: Buffer): void {
    try {
      this.model.take(WatchResponse.decode(message));
    } catch (error) {
      this.#failure ??= error;
    }
  }

  #noteRights(): void {
    if (this.isOver) return;
    const { auth, store } = this.#server;
    const isFree = this.user === 'root' || !auth.isEnabled;
    const hasRole = auth.user(this.user)?.roles.includes('group') === true;
    this.rights.push({
      revision: store.revision,
      allow: ({ key, rangeEnd }) =>
        isFree ||
        (hasRole && key.startsWith('group/') && rangeEnd !== '\0' && rangeEnd <= 'group0'),
    });
  }
}
