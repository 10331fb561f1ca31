/** The JSON gateway, called with the token of the logged-in user. */

const TOKEN = 'kvorum-token';
const USER = 'kvorum-user';

/** An answer of the server that is an error; `code` is gRPC's. */
export class GatewayError extends Error {
  readonly code: number;

  constructor(message: string, code: number) {
    super(message.replace(/^etcdserver: /, ''));
    this.code = code;
  }

  /** Whether the user has not logged in, or the token has expired. */
  get needsLogin(): boolean {
    return this.code === UNAUTHENTICATED || this.message === 'user name is empty';
  }

  get isRefused(): boolean {
    return this.code === PERMISSION_DENIED;
  }

  /** Whether the server is about to end, or has just started. */
  get isAway(): boolean {
    return this.code === UNAVAILABLE;
  }
}

const PERMISSION_DENIED = 7;
const UNAVAILABLE = 14;
const UNAUTHENTICATED = 16;

/** Called when the user has to log in. */
let refused: () => void = () => {};

/** Kept for this tab, so that a reload does not log out. */
export const session = {
  whenRefused(listener: () => void): void {
    refused = listener;
  },
  get token(): string | null {
    return sessionStorage.getItem(TOKEN);
  },
  get user(): string | null {
    return sessionStorage.getItem(USER);
  },
  open(user: string, token: string): void {
    sessionStorage.setItem(USER, user);
    sessionStorage.setItem(TOKEN, token);
  },
  close(): void {
    sessionStorage.removeItem(USER);
    sessionStorage.removeItem(TOKEN);
  },
};

async function send(
  method: string,
  request: object,
  signal?: AbortSignal,
  needsLeader = false,
): Promise<Response> {
  const { token } = session;
  const headers = {
    'Content-Type': 'application/json',
    ...(needsLeader && { 'Grpc-Metadata-hasleader': 'true' }),
    ...(token === null ? {} : { Authorization: token }),
  };
  const body = JSON.stringify(request);
  const options = { method: 'POST', headers, body, ...(signal === undefined ? {} : { signal }) };
  const response = await fetch(`/v3/${method}`, options);
  if (response.ok) return response;
  throw heeded(errorOf(await response.text(), response.status));
}

/** Returns the error, and first asks for a login if the error needs one. */
function heeded(error: GatewayError): GatewayError {
  if (error.needsLogin) refused();
  return error;
}

const CODES: Readonly<Record<string, number>> = {
  PermissionDenied: PERMISSION_DENIED,
  Unauthenticated: UNAUTHENTICATED,
};

/** Why a watch was cancelled: `rpc error: code = PermissionDenied desc = etcdserver: permission denied`. */
export function cancellation(reason = 'the watch was canceled'): GatewayError {
  const [, code = '', message = reason] =
    /^rpc error: code = (\w+) desc = (.*)$/s.exec(reason) ?? [];
  return heeded(new GatewayError(message, CODES[code] ?? 0));
}

function errorOf(text: string, status: number): GatewayError {
  try {
    const { message, code } = JSON.parse(text) as { message: string; code: number };
    return new GatewayError(message, code);
  } catch {
    return new GatewayError(text.trim() || `the server responded with HTTP status ${status}`, 0);
  }
}

/**
 * Calls a method that answers once.
 * @throws GatewayError
 */
export async function call<Answer>(
  method: string,
  request: object = {},
  signal?: AbortSignal,
): Promise<Answer> {
  return (await (await send(method, request, signal)).json()) as Answer;
}

/** The requests, by their signals, that {@link read} has answered without a quorum. */
export const unconfirmed = new WeakSet<AbortSignal>();

/**
 * Reads keys. If no quorum confirms that they are current, takes this member's copy.
 * @throws GatewayError
 */
export async function read<Answer>(
  method: string,
  request: object,
  signal: AbortSignal,
): Promise<Answer> {
  if (!unconfirmed.has(signal)) {
    try {
      return (await (await send(method, request, signal, true)).json()) as Answer;
    } catch (error) {
      if (!(error instanceof GatewayError && error.isAway)) throw error;
      unconfirmed.add(signal);
    }
  }
  return await call(method, { ...request, serializable: true }, signal);
}

/**
 * Calls a method whose answers go on until `signal` ends them.
 * @throws GatewayError
 */
export async function* stream<Answer>(
  method: string,
  request: object,
  signal: AbortSignal,
): AsyncGenerator<Answer> {
  const { body } = await send(method, request, signal);
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (rest + value).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const part = JSON.parse(line) as { result: Answer } | { error: { message: string } };
      if ('error' in part) throw errorOf(JSON.stringify(part.error), 200);
      yield part.result;
    }
  }
}

/** Logs in; the token is used from now on. */
export async function logIn(name: string, password: string): Promise<void> {
  session.close();
  const { token } = await call<{ token: string }>('auth/authenticate', { name, password });
  session.open(name, token);
}
