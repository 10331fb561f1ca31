import * as raftpb from '../../proto/generated/raftpb.js';
import { WireError } from '../../proto/wire.js';
import { ConfChangeDecodeError } from '../errors.js';
import { EMPTY_BYTES, type Entry, EntryType } from '../types.js';
import {
  type AnyConfChange,
  type ConfChange,
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  type ConfChangeV2,
  isConfChangeV2,
} from './types.js';

/**
 * Encodes a change as the data of a log entry. As in etcd, `type`, `node_id` and `transition` are
 * always written, `id` and `context` only if set.
 */
export function encodeConfChange(change: AnyConfChange): Uint8Array {
  const context = change.context.length > 0 ? change.context : undefined;
  if (isConfChangeV2(change)) return raftpb.ConfChangeV2.encode({ ...change, context });
  return raftpb.ConfChange.encode({ ...change, id: change.id || undefined, context });
}

/**
 * Decodes the data of a `confChange` entry.
 * @throws ConfChangeDecodeError
 */
export function decodeConfChange(bytes: Uint8Array): ConfChange {
  const message = decode(raftpb.ConfChange, bytes);
  return { id: message.id ?? 0n, ...singleOf(message), context: message.context ?? EMPTY_BYTES };
}

/**
 * Decodes the data of a `confChangeV2` entry.
 * @throws ConfChangeDecodeError
 */
export function decodeConfChangeV2(bytes: Uint8Array): ConfChangeV2 {
  const { transition, changes, context } = decode(raftpb.ConfChangeV2, bytes);
  return {
    transition: known(ConfChangeTransition, transition, 'transition'),
    changes: changes.map(singleOf),
    context: context ?? EMPTY_BYTES,
  };
}

function decode<T>(codec: { decode(bytes: Uint8Array): T }, bytes: Uint8Array): T {
  try {
    return codec.decode(bytes);
  } catch (error) {
    throw error instanceof WireError ? new ConfChangeDecodeError(error.message) : error;
  }
}

function singleOf({ type, nodeId = 0n }: raftpb.ConfChangeSingle): ConfChangeSingle {
  return { type: known(ConfChangeType, type, 'change type'), nodeId };
}

/** The member of an enumeration with this number; an absent field is 0. */
function known<T extends number>(
  enumeration: Readonly<Record<string, T>>,
  value: number | undefined,
  name: string,
): T {
  const found = Object.values(enumeration).find((member) => member === (value ?? 0));
  if (found === undefined) throw new ConfChangeDecodeError(`unknown ${name} ${value}`);
  return found;
}

/**
 * The change an entry carries, or undefined for a normal entry. Throws
 * {@link ConfChangeDecodeError}.
 */
export function confChangeOfEntry(entry: Entry): AnyConfChange | undefined {
  if (entry.type === EntryType.confChange) return decodeConfChange(entry.data);
  if (entry.type === EntryType.confChangeV2) return decodeConfChangeV2(entry.data);
  return undefined;
}
