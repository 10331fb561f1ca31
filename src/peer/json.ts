/** Reads the JSON of other members. What does not fit throws PeerRequestError. */
import { PeerRequestError } from './errors.js';

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new PeerRequestError('the answer is not JSON', undefined, String(error));
  }
}

export function objectFields(value: unknown): Map<string, unknown> {
  if (typeof value !== 'object' || value === null) throw new PeerRequestError('not an object');
  return new Map<string, unknown>(Object.entries(value));
}

/** An integer that is omitted if it is 0. */
export function integerField(fields: ReadonlyMap<string, unknown>, name: string): number {
  const value = fields.get(name) ?? 0;
  if (!Number.isSafeInteger(value)) throw new PeerRequestError(`${name} is not an integer`);
  return Number(value);
}
