import { PeerRequestError } from './errors.js';
import { parseId } from './headers.js';

const STAGES = ['blank', 'prepared', 'founded', 'running'] as const;

/** What a member tells those that start without data (`/kvorum/standing`). */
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
}

export function encodeStanding({ clusterId, stage, origin, size }: Standing): string {
  return JSON.stringify({ cluster: clusterId.toString(16), stage, origin, size });
}

/** @throws PeerRequestError */
export function decodeStanding(fields: ReadonlyMap<string, unknown>): Standing {
  const clusterId = parseId(String(fields.get('cluster')));
  const stage = STAGES.find((known) => known === fields.get('stage'));
  const origin = fields.get('origin');
  if (clusterId === undefined || stage === undefined || typeof origin !== 'string') {
    throw new PeerRequestError('the response is not the standing of a member');
  }
  const size = fields.get('size');
  return { clusterId, stage, origin, ...(typeof size === 'number' && { size }) };
}
