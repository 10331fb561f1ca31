import { textOfBytes } from '../../../base/byte-text.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import { type Permission, Permission_Type } from '../../../proto/generated/authpb.js';

const OPEN_END = Buffer.from([0]);

function rangeText({ key, rangeEnd }: Permission): string {
  const first = textOfBytes(key);
  if (rangeEnd.length === 0) return `\t${first}\n`;
  const end = rangeEnd.equals(OPEN_END) ? '<open ended>' : `${textOfBytes(rangeEnd)})`;
  const isPrefix = key.length > 0 && prefixEnd(key).equals(rangeEnd);
  return `\t[${first}, ${end}${isPrefix ? ` (prefix ${first})` : ''}\n`;
}

/** A role as text: first the keys that it may read, then those that it may write. */
export function roleText(name: string, permissions: readonly Permission[]): string {
  // The role root has all permissions, even if none are listed.
  const everything = name === 'root' && permissions.length === 0 ? '\t[, <open ended>\n' : '';
  const allowed = (type: Permission_Type): string =>
    permissions
      .filter(({ permType }) => permType === type || permType === Permission_Type.READWRITE)
      .map(rangeText)
      .join('');
  const read = everything || allowed(Permission_Type.READ);
  const write = everything || allowed(Permission_Type.WRITE);
  return `Role ${name}\nKV Read:\n${read}KV Write:\n${write}`;
}
