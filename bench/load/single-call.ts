import type { BodyWriter, LoadConnection, StreamReceiver } from './connection.js';

export function writerOf(body: Buffer): BodyWriter {
  return { maxSizeBytes: body.length, write: (out, offset) => offset + body.copy(out, offset) };
}

/** One call on a connection that is open; hands its DATA frames on, and resolves at its end. */
export function streamOn(
  connection: LoadConnection,
  path: string,
  body: Buffer,
  data: StreamReceiver['data'],
): Promise<void> {
  return new Promise((end) => {
    connection.unary(path, writerOf(body), { data, end });
    connection.flush();
  });
}

/** One call on a connection that is open; resolves to what came in DATA frames, prefix and all. */
export async function callOn(
  connection: LoadConnection,
  path: string,
  body: Buffer,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await streamOn(connection, path, body, (bytes, start, end) => {
    chunks.push(Buffer.from(bytes.subarray(start, end)));
  });
  if (chunks.length === 0) throw new Error(`${path} failed`);
  return Buffer.concat(chunks);
}
