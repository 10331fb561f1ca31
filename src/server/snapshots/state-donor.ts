import type { AuthState } from '../../auth/index.js';
import { knob } from '../../base/knob.js';
import type { Logger } from '../../base/logger.js';
import type { Random } from '../../base/random.js';
import type { Scope } from '../../base/scope.js';
import { type Cluster, formatId } from '../../membership/index.js';
import {
  PeerRequestError,
  type PieceRequest,
  STATE_REFUSAL,
  type StateOffer,
  type StateRequest,
} from '../../peer/index.js';
import { type Backend, DATA_FORMAT } from '../../storage/backend/index.js';
import { confStateJson } from '../state/conf-state.js';
import { DatabaseSnapshot, FileSnapshot, includesMember, type SentState } from './index.js';

const PIECE_BYTES = knob('state-donor.PIECE_BYTES', 4 << 20, [1, 4000]);
/** A frozen state keeps deleted records on disk. */
export const IDLE_MS = 30_000;

export interface StateDonorDependencies {
  readonly backend: Backend;
  readonly cluster: Pick<Cluster, 'clusterId' | 'isRemoved'>;
  readonly auth: Pick<AuthState, 'isEnabled'>;
  readonly peers: { activeSinceMs(id: bigint): number | undefined };
  readonly scope: Scope;
  readonly random: Random;
  readonly logger: Logger;
}

interface Transfer {
  readonly name: string;
  readonly memberId: bigint;
  readonly state: SentState;
  readonly blocks: AsyncGenerator<Buffer>;
  offset: number;
  cancelTimer: () => void;
}

/**
 * Sends this member's state to members whose store is damaged, one at a time
 * (`peer/state-transfer.ts`).
 */
export class StateDonor {
  readonly #localId: bigint;
  readonly #dependencies: StateDonorDependencies;
  #transfer: Transfer | undefined;
  /** A request is being answered. */
  #isBusy = false;

  constructor(localId: bigint, dependencies: StateDonorDependencies) {
    this.#localId = localId;
    this.#dependencies = dependencies;
    // The backend's close ends what is still being read.
    dependencies.scope.onClose(() => {
      if (!this.#isBusy) void this.#end();
    });
  }

  /** @throws PeerRequestError with a status of `STATE_REFUSAL`; the backend's errors */
  async offer({ clusterId, memberId, minIndex, dataFormat }: StateRequest): Promise<StateOffer> {
    const { auth, backend, cluster, peers, random, logger } = this.#dependencies;
    if (clusterId !== cluster.clusterId) throw refusal('otherCluster', 'cluster ID mismatch');
    if (cluster.isRemoved(memberId)) throw refusal('removed', 'the member was removed');
    // A damaged member has stopped, so it must not be connected. It retries until this member has
    // noticed the disconnect. Without authentication it need not wait.
    const isConnected = auth.isEnabled && peers.activeSinceMs(memberId) !== undefined;
    if (memberId === this.#localId || isConnected)
      throw refusal('running', 'that member is running');
    if (backend.consistentIndex < minIndex)
      throw refusal('behind', 'this member is further behind');
    if (this.#transfer !== undefined && this.#transfer.memberId !== memberId) throw busy();
    return await this.#alone(async () => {
      await this.#end();
      const kind = dataFormat === DATA_FORMAT ? FileSnapshot : DatabaseSnapshot;
      const state = await kind.open(backend, this.#dependencies.scope.signal);
      const name = random.below(2 ** 32).toString(16);
      const blocks = state.blocks();
      this.#transfer = { name, memberId, state, blocks, offset: 0, cancelTimer: () => {} };
      const { confState, v2Store } = await state.membership();
      if (!includesMember(confState, memberId))
        throw refusal('behind', 'the member is not known here');
      const { consistentIndex: index, term } = state;
      logger.info('sending the state to a member whose store is damaged', {
        'remote-peer-id': formatId(memberId),
        'snapshot-index': index,
      });
      return { transfer: name, index, term, confState: confStateJson(confState), v2Store };
    });
  }

  /** The next bytes of a transfer; none at its end. Throws as {@link offer} does. */
  async piece({ transfer: name, offset }: PieceRequest): Promise<Buffer> {
    const transfer = this.#transfer;
    // Also a request that is refused shows that the member is still receiving.
    if (transfer?.name === name && !this.#isBusy) this.#restartTimer();
    if (transfer?.name !== name || transfer.offset !== offset)
      throw refusal('busy', 'no such transfer');
    return await this.#alone(async () => {
      const blocks: Buffer[] = [];
      while (transfer.offset - offset < PIECE_BYTES.value) {
        const next = await transfer.blocks.next();
        if (next.done === true) break;
        // The buffer of a block may be used again for the next one.
        blocks.push(Buffer.from(next.value));
        transfer.offset += next.value.length;
      }
      if (transfer.offset === offset) await this.#end();
      return Buffer.concat(blocks);
    });
  }

  async #alone<T>(answer: () => Promise<T>): Promise<T> {
    const { signal } = this.#dependencies.scope;
    if (this.#isBusy || signal.aborted) throw busy();
    this.#isBusy = true;
    this.#transfer?.cancelTimer();
    try {
      const result = await answer();
      signal.throwIfAborted();
      this.#restartTimer();
      return result;
    } catch (error) {
      await this.#end();
      throw signal.aborted ? busy() : error;
    } finally {
      this.#isBusy = false;
    }
  }

  #restartTimer(): void {
    const transfer = this.#transfer;
    if (transfer === undefined) return;
    transfer.cancelTimer();
    transfer.cancelTimer = this.#dependencies.scope.setTimeout(() => void this.#end(), IDLE_MS);
  }

  /** Never rejects. */
  async #end(): Promise<void> {
    const transfer = this.#transfer;
    this.#transfer = undefined;
    transfer?.cancelTimer();
    await transfer?.blocks.return(undefined).catch(() => {});
    await transfer?.state.close().catch(() => {});
  }
}

const refusal = (kind: keyof typeof STATE_REFUSAL, text: string): PeerRequestError =>
  new PeerRequestError(text, STATE_REFUSAL[kind]);

const busy = (): PeerRequestError => refusal('busy', 'this member is busy');
