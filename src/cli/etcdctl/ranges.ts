import { bytesOfText } from '../../base/byte-text.js';
import { prefixEnd } from '../../base/prefix-end.js';

const ZERO = Buffer.from([0]);

/** The range that a key argument with its options selects. */
export interface KeyRange {
  readonly key: Buffer;
  readonly rangeEnd: Buffer;
}

/** All keys from `key` on, all keys with this prefix, [key, end), or only this key. */
export function keyRange(
  key: string,
  kind: { readonly prefix?: boolean; readonly fromKey?: boolean; readonly end?: string },
): KeyRange {
  const bytes = bytesOfText(key);
  // An empty key cannot be stored, so as the start of a range it means the first possible key.
  const first = bytes.length === 0 && (kind.prefix || kind.fromKey) ? ZERO : bytes;
  if (kind.fromKey) return { key: first, rangeEnd: ZERO };
  if (kind.prefix) return { key: first, rangeEnd: prefixEnd(bytes) };
  return { key: first, rangeEnd: bytesOfText(kind.end ?? '') };
}
