import { PeerRequestError } from './errors.js';
import { parseId } from './headers.js';
import { integerField, objectFields } from './json.js';

const STAGES = ['blank', 'prepared', 'founded', 'running'] as const;

/** What a member tells those that start without data, or at new addresses (`/kvorum/standing`). */
export interface Standing {
  readonly clusterId: bigint;
  /**
   * - `blank`: it has no data.
   * - `prepared`: it has no data, and is ready to found the cluster from `origin`.
   * - `founded`: its data begins with `origin`, and it knows of no leader yet.
   * - `running`: it knows that the cluster has had a leader.
   */
  readonly stage: (typeof STAGES)[number];
  /** Names the state with which the cluster begins; '' if `blank` or `running`. */
  readonly origin: string;
  /** Its `--cluster-size`, if that differs from its `--initial-cluster`. */
  readonly size?: number | undefined;
  /** Its `--new-addresses`. No move is under way for a member whose data has its address. */
  readonly move?: {
    readonly list: string;
    readonly memberId: bigint;
    readonly isUnderWay: boolean;
  };
  /** Random. A start that dials an address recognizes itself by it. */
  readonly caller?: string;
  /** During and after a move: some of its committed entries, in their order. */
  readonly landmarks?: readonly { readonly index: number; readonly term: number }[];
}

export function encodeStanding(standing: Standing): string {
  const { clusterId, stage, origin, size, move, landmarks, caller } = standing;
  const told = move && { ...move, memberId: move.memberId.toString(16) };
  const cluster = clusterId.toString(16);
  return JSON.stringify({ cluster, stage, origin, size, move: told, landmarks, caller });
}

/** @throws PeerRequestError */
export function decodeStanding(fields: ReadonlyMap<string, unknown>): Standing {
  const clusterId = parseId(String(fields.get('cluster')));
  const stage = STAGES.find((known) => known === fields.get('stage'));
  const origin = fields.get('origin');
  if (clusterId === undefined || stage === undefined || typeof origin !== 'string') {
    throw new PeerRequestError('the response is not the standing of a member');
  }
  const caller = fields.get('caller');
  const size = fields.get('size');
  return {
    clusterId,
    stage,
    origin,
    ...(typeof size === 'number' && { size }),
    ...(typeof caller === 'string' && { caller }),
    ...decodeMove(objectFields(fields.get('move') ?? {})),
    ...decodeLandmarks(fields.get('landmarks')),
  };
}

function decodeLandmarks(value: unknown): Pick<Standing, 'landmarks'> {
  if (!Array.isArray(value)) return {};
  const landmarks = value.map(objectFields).map((fields) => ({
    index: integerField(fields, 'index'),
    term: integerField(fields, 'term'),
  }));
  return { landmarks };
}

function decodeMove(fields: ReadonlyMap<string, unknown>): Pick<Standing, 'move'> {
  const list = fields.get('list');
  const memberId = parseId(String(fields.get('memberId')));
  if (typeof list !== 'string' || memberId === undefined) return {};
  return { move: { list, memberId, isUnderWay: fields.get('isUnderWay') === true } };
}
