import { MAX_CLUSTER_SIZE } from '../base/numbered-members.js';
import { PeerRequestError } from './errors.js';
import { parseId } from './headers.js';
import { integerField, objectFields, parseJson } from './json.js';

/** Sends a new size to a member with `--cluster-size` (`/kvorum/resize`). */
export interface ResizeRequest {
  readonly clusterId: bigint;
  readonly size: number;
  /** Whether to remove the members beyond that size. Otherwise the size only limits who may join. */
  readonly removes: boolean;
}

export function encodeResizeRequest({ clusterId, size, removes }: ResizeRequest): Buffer {
  return Buffer.from(JSON.stringify({ cluster: clusterId.toString(16), size, removes }));
}

/** @throws PeerRequestError */
export function decodeResizeRequest(body: Buffer): ResizeRequest {
  const fields = objectFields(parseJson(body.toString('utf8')));
  const clusterId = parseId(String(fields.get('cluster')));
  const size = integerField(fields, 'size');
  if (clusterId === undefined || size < 1 || size > MAX_CLUSTER_SIZE)
    throw new PeerRequestError('invalid cluster or size', 400);
  return { clusterId, size, removes: fields.get('removes') === true };
}
