/** What a plan does with one key, and its record in the spool. */
import { bytesOfText } from '../../base/byte-text.js';
import { NO_OBJECT, type Place } from '../../kubernetes/restore/index.js';
import { EMPTY, type Entry } from './state.js';

export const WRITES = ['create', 'replace', 'delete'] as const;
export type WriteAction = (typeof WRITES)[number];

/**
 * `unsafe`: the API server may be unable to decode it. `running`: left to Kubernetes' controllers. `spared`: the write
 * would destroy something outside the store. `waiting`: a later record has the decision.
 */
export const ACTIONS = [
  ...WRITES,
  'same',
  'changed',
  'ended',
  'newer',
  'unsafe',
  'running',
  'spared',
  'waiting',
] as const;
export type Action = (typeof ACTIONS)[number];
export const isWrite = (action: Action): boolean => ACTIONS.indexOf(action) < WRITES.length;

export interface Change extends Entry {
  readonly action: Action;
  /** The `modRevision` that the key must still have; 0: it must not exist. */
  readonly guard: number;
  readonly place: Place;
}

/** Where the fields of a spooled change begin. */
const AT = { action: 0, guard: 1, lease: 9, keyBytes: 17, placeBytes: 21, key: 25 } as const;

export function encode({ action, place, guard, lease, key, value }: Change): Buffer {
  const head = Buffer.allocUnsafe(AT.key);
  const json = place === NO_OBJECT ? EMPTY : bytesOfText(JSON.stringify(place));
  head.writeUInt8(ACTIONS.indexOf(action), AT.action);
  head.writeDoubleLE(guard, AT.guard);
  head.writeBigInt64LE(lease, AT.lease);
  head.writeUInt32LE(key.length, AT.keyBytes);
  head.writeUInt32LE(json.length, AT.placeBytes);
  return Buffer.concat([head, key, json, isWrite(action) || action === 'waiting' ? value : EMPTY]);
}

export function decode(record: Buffer): Change {
  const keyEnd = AT.key + record.readUInt32LE(AT.keyBytes);
  const placeEnd = keyEnd + record.readUInt32LE(AT.placeBytes);
  return {
    action: ACTIONS[record.readUInt8(AT.action)] as Action,
    guard: record.readDoubleLE(AT.guard),
    lease: record.readBigInt64LE(AT.lease),
    key: record.subarray(AT.key, keyEnd),
    place: placeEnd === keyEnd ? NO_OBJECT : JSON.parse(record.toString('utf8', keyEnd, placeEnd)),
    value: record.subarray(placeEnd),
  };
}
