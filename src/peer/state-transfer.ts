/**
 * How a member with a damaged store fetches the state of another one. It is outside of Raft, which
 * would not send a snapshot to a member whose log is complete.
 *
 * 1. `POST /kvorum/state` freezes the state, and is answered with a {@link StateOffer}.
 * 2. `POST /kvorum/state/piece` is answered with the bytes from an offset on; none at the end.
 * 3. While a piece arrives, requests for an impossible offset are refused, but keep the state frozen.
 */
import type { Clock } from '../base/clock.js';
import type { ClusterQueries } from './cluster-queries.js';
import { PeerRequestError } from './errors.js';
import { parseId } from './headers.js';

export const STATE_PATH = '/kvorum/state';
export const STATE_PIECE_PATH = '/kvorum/state/piece';
/** A bbolt file is measured before it is offered, which reads the whole store. */
const LONG_OFFER_TIMEOUT_MS = 5 * 60_000;
export const STATE_TIMEOUT_MS = 30_000;
/** A piece ends after a few megabytes, but never within a value. */
const MAX_PIECE_BYTES = 1 << 30;
/** The donor cannot see a piece cross a slow link, and ends a transfer after 30 s without a request. */
const REMINDER_INTERVAL_MS = 10_000;
const IMPOSSIBLE_OFFSET = 10 ** 15 - 1;

export interface StateRequest {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The state must include this entry, at which the member's WAL begins. */
  readonly minIndex: number;
  readonly dataFormat: number;
}

export interface StateOffer {
  /** Names the transfer in the requests for its pieces. */
  readonly transfer: string;
  readonly index: number;
  readonly term: number;
  /** As in the meta bucket. */
  readonly confState: Buffer;
  /** The data of a snapshot file. */
  readonly v2Store: Buffer;
}

export interface PieceRequest {
  readonly transfer: string;
  readonly offset: number;
}

/** Why a member does not send its state, by HTTP status. */
export const STATE_REFUSAL = {
  running: 403,
  behind: 409,
  removed: 410,
  otherCluster: 412,
  busy: 503,
} as const;

const encode = (fields: Record<string, string | number>): Buffer => {
  const texts = Object.entries(fields).map(([name, value]): [string, string] => [name, `${value}`]);
  return Buffer.from(new URLSearchParams(texts).toString());
};

function fieldsOf(body: Buffer): { text(name: string): string; count(name: string): number } {
  const fields = new URLSearchParams(body.toString('utf8'));
  const text = (name: string, form = /^/): string => {
    const value = fields.get(name);
    if (value === null || !form.test(value)) throw new PeerRequestError(`invalid ${name}`, 400);
    return value;
  };
  return { text, count: (name) => Number(text(name, /^\d{1,15}$/)) };
}

/** @throws PeerRequestError */
export function decodeStateRequest(body: Buffer): StateRequest {
  const { text, count } = fieldsOf(body);
  const [clusterId, memberId] = [parseId(text('cluster')), parseId(text('member'))];
  if (clusterId === undefined || memberId === undefined) {
    throw new PeerRequestError('invalid id', 400);
  }
  return { clusterId, memberId, minIndex: count('min-index'), dataFormat: count('data-format') };
}

/** @throws PeerRequestError */
export function decodePieceRequest(body: Buffer): PieceRequest {
  const { text, count } = fieldsOf(body);
  return { transfer: text('transfer'), offset: count('offset') };
}

export function encodeStateOffer({ confState, v2Store, ...rest }: StateOffer): Buffer {
  return encode({ ...rest, confState: confState.toString(), v2Store: v2Store.toString('base64') });
}

/**
 * Fetches the state of the member at `url`. The pieces are requested as they are read.
 * @throws PeerRequestError (404 from an etcd), or the system's error
 */
export async function fetchState(
  { queries, clock }: { readonly queries: Pick<ClusterQueries, 'exchange'>; readonly clock: Clock },
  url: string,
  { clusterId, memberId, minIndex, dataFormat }: StateRequest,
  waitsLong = false,
): Promise<{ offer: StateOffer; pieces: AsyncIterable<Buffer> }> {
  const post = async (path: string, request: Buffer, timeoutMs: number): Promise<Buffer> => {
    const limits = { timeoutMs, lastsWhileMoving: true, maxAnswerBytes: MAX_PIECE_BYTES };
    const { status, body } = await queries.exchange(url, {
      method: 'POST',
      path,
      body: request,
      ...limits,
    });
    if (status === 200) return body;
    throw new PeerRequestError(body.toString('utf8', 0, 500).trim(), status);
  };
  const ids = { cluster: clusterId.toString(16), member: memberId.toString(16) };
  const request = encode({ ...ids, 'min-index': minIndex, 'data-format': dataFormat });
  const offerTimeoutMs = waitsLong ? LONG_OFFER_TIMEOUT_MS : STATE_TIMEOUT_MS;
  const { text, count } = fieldsOf(await post(STATE_PATH, request, offerTimeoutMs));
  const transfer = text('transfer');
  const pieceAt = (offset: number): Promise<Buffer> =>
    post(STATE_PIECE_PATH, encode({ transfer, offset }), STATE_TIMEOUT_MS);
  const remind = (): void => void pieceAt(IMPOSSIBLE_OFFSET).catch(() => {});
  async function* pieces(): AsyncGenerator<Buffer> {
    for (let offset = 0; ;) {
      const stopReminders = clock.setInterval(remind, REMINDER_INTERVAL_MS);
      const piece = await pieceAt(offset).finally(stopReminders);
      if (piece.length === 0) return;
      offset += piece.length;
      yield piece;
    }
  }
  const offer = {
    transfer,
    index: count('index'),
    term: count('term'),
    confState: Buffer.from(text('confState')),
    v2Store: Buffer.from(text('v2Store'), 'base64'),
  };
  return { offer, pieces: pieces() };
}
