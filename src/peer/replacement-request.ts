import { parseId } from './headers.js';

/** A member without data asks for a new identity (`/kvorum/replace-member`). */
export interface ReplacementRequest {
  readonly clusterId: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  /**
   * The member that has these URLs now; 0 if none has. So a request that arrives late cannot remove
   * the successor.
   */
  readonly oldId: bigint;
}

export function encodeReplacementRequest(request: ReplacementRequest): Buffer {
  const { clusterId, name, peerUrls, oldId } = request;
  const ids = { cluster: clusterId.toString(16), old: oldId.toString(16) };
  return Buffer.from(JSON.stringify({ ...ids, name, peerUrls }));
}

/** Undefined if the body is not such a request. */
export function decodeReplacementRequest(body: Buffer): ReplacementRequest | undefined {
  let fields: Map<string, unknown>;
  try {
    fields = new Map(Object.entries(JSON.parse(body.toString('utf8'))));
  } catch {
    return undefined;
  }
  const [clusterId, oldId] = [idOf(fields.get('cluster')), idOf(fields.get('old'))];
  const [name, peerUrls] = [fields.get('name'), fields.get('peerUrls')];
  if (clusterId === undefined || oldId === undefined) return undefined;
  if (!isText(name) || !Array.isArray(peerUrls) || peerUrls.length === 0) return undefined;
  return peerUrls.every(isText) ? { clusterId, name, peerUrls, oldId } : undefined;
}

const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';

const idOf = (value: unknown): bigint | undefined => (isText(value) ? parseId(value) : undefined);
