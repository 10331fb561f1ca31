import { LoadConnection } from './load/connection.js';
import { callOn } from './load/single-call.js';
import type { ClientTls } from './load/socket.js';

/** A generated method description, e.g. `KV.methods.put`. */
interface Method<Request, Response> {
  readonly path: string;
  readonly request: { encode(message: Request): Buffer };
  readonly response: { decode(bytes: Uint8Array): Response };
}

export interface CallOptions {
  timeoutMs?: number;
  /** For a server that demands certificates. */
  tls?: ClientTls | undefined;
  /** For a server that asks who it is. */
  token?: string;
}

const DEFAULT_TIMEOUT_MS = 30_000;

/** One unary call on an open connection. Rejects if the server answers with an error. */
export async function callMethod<Request, Response>(
  connection: LoadConnection,
  method: Method<Request, Response>,
  request: Request,
): Promise<Response> {
  const response = await callOn(connection, method.path, method.request.encode(request));
  return method.response.decode(response.subarray(5));
}

/** One unary call on a connection of its own. Rejects if the server answers with an error. */
export async function callOnce<Request, Response>(
  port: number,
  method: Method<Request, Response>,
  request: Request,
  { timeoutMs = DEFAULT_TIMEOUT_MS, tls, token }: CallOptions = {},
): Promise<Response> {
  const connection = await LoadConnection.open(port, tls, token);
  let timer: NodeJS.Timeout | undefined;
  try {
    const failed = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`${method.path}: no answer`)), timeoutMs);
      connection.onFailure = reject;
    });
    return await Promise.race([callMethod(connection, method, request), failed]);
  } finally {
    clearTimeout(timer);
    connection.close();
  }
}
