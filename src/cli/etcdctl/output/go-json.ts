import { goString } from '../../../base/go/json.js';

/**
 * A JSON value whose object keys keep their order. Undefined values are omitted, and bytes are written in
 * base64.
 */
export type GoJson =
  | string
  | number
  | bigint
  | boolean
  | null
  | undefined
  | Uint8Array
  | readonly GoJson[]
  | { readonly [key: string]: GoJson };

/**
 * Writes JSON like Go's encoding/json: without spaces, with `<`, `>` and `&` escaped, and with exact 64-bit
 * numbers. Unlike JSON.stringify, it writes piece by piece, so the output may be longer than a string can be.
 */
export function writeGoJson(value: GoJson, write: (text: string) => void): void {
  if (value === null || value === undefined) write('null');
  else if (typeof value === 'string') write(goString(value));
  else if (typeof value !== 'object') write(String(value));
  else if (value instanceof Uint8Array) write(`"${Buffer.concat([value]).toString('base64')}"`);
  else {
    const isList = Array.isArray(value);
    let separator = '';
    write(isList ? '[' : '{');
    for (const [key, member] of isList ? value.entries() : Object.entries(value)) {
      if (!isList && member === undefined) continue;
      write(isList ? separator : `${separator}${JSON.stringify(key)}:`);
      writeGoJson(member, write);
      separator = ',';
    }
    write(isList ? ']' : '}');
  }
}

/** {@link writeGoJson} for a value that is known to be small. */
export function encodeGoJson(value: GoJson): string {
  let json = '';
  writeGoJson(value, (text) => {
    json += text;
  });
  return json;
}

/** Go's `omitempty`: returns undefined for zero, false, and empty texts, bytes and lists. */
export function omitEmpty<Value extends GoJson>(value: Value): Value | undefined {
  if (value === 0 || value === 0n || value === false || value === '' || value === null) {
    return undefined;
  }
  if ((Array.isArray(value) || value instanceof Uint8Array) && value.length === 0) {
    return undefined;
  }
  return value;
}
