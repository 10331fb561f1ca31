/**
 * Values can be large, and a history has many. So a value that repeats `v7:` for 5,000 bytes is kept as the text
 * `v7*5000`. Any other value is kept whole, so a single changed byte shows.
 */

const SHORTEST_ABBREVIATED_BYTES = 32;

export function valueBytes(name: string, sizeBytes: number): Buffer {
  return Buffer.alloc(Math.max(sizeBytes, name.length + 1), `${name}:`);
}

export function textOf(value: Buffer): string {
  const name = value.toString('latin1', 0, value.subarray(0, 24).indexOf(':'));
  const isLong = name !== '' && value.length >= SHORTEST_ABBREVIATED_BYTES;
  const repeats = isLong && value.equals(valueBytes(name, value.length));
  return repeats ? `${name}*${value.length}` : value.toString();
}

export function bytesOf(text: string): Buffer {
  const [name = '', sizeBytes] = text.split('*');
  return sizeBytes === undefined ? Buffer.from(text) : valueBytes(name, Number(sizeBytes));
}
