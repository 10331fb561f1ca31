import { once } from 'node:events';
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type RequestListener,
  request,
  type Server,
} from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';

export interface Answer {
  readonly status: number;
  readonly headers?: IncomingHttpHeaders;
  readonly body?: string | Buffer;
}

/** A request that has reached the relay. */
export interface RelayedCall {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  /** Sends it to the real service. */
  forward(): Promise<Answer>;
}

/** Undefined: the real service answers. `drop` closes the connection, `hang` leaves it open. */
type Reaction = Answer | 'drop' | 'hang' | undefined;
export type Misbehaviour = (call: RelayedCall) => Reaction | Promise<Reaction>;

export interface Relay {
  /** They lead to the relay. */
  readonly variables: Record<string, string>;
  misbehave: Misbehaviour | undefined;
}

export const s3Error = (status: number, code: string, more = ''): Answer => ({
  status,
  headers: { 'content-type': 'application/xml' },
  body: `<Error><Code>${code}</Code><Message>as the test wants</Message>${more}</Error>`,
});

/** Listens on loopback until the test ends; returns the port. */
export async function listen(context: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.after(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

/** Starts a relay in front of the S3 server that `variables` lead to. */
export async function startRelay(
  context: TestContext,
  variables: Readonly<Record<string, string>>,
  tls?: ServerOptions,
): Promise<Relay> {
  const { port } = new URL(variables.AWS_ENDPOINT_URL ?? '');
  const react = async (incoming: IncomingMessage): Promise<Exclude<Reaction, undefined>> => {
    const { method = '', url: path = '', headers } = incoming;
    const body = await buffer(incoming);
    const forward = async (): Promise<Answer> => {
      const sent = request({ host: '127.0.0.1', port, method, path, headers, agent: false }).end(
        body,
      );
      const [answer] = (await once(sent, 'response')) as [IncomingMessage];
      return {
        status: answer.statusCode ?? 0,
        headers: answer.headers,
        body: await buffer(answer),
      };
    };
    const url = new URL(path, 'http://127.0.0.1');
    return (await relay.misbehave?.({ method, url, headers, forward })) ?? forward();
  };
  const listener: RequestListener = async (incoming, response) => {
    const reaction = await react(incoming).catch(() => 'drop' as const);
    if (reaction === 'drop') response.destroy();
    if (typeof reaction === 'string') return;
    const { status, body = '' } = reaction;
    const { 'transfer-encoding': _, ...headers } = reaction.headers ?? {};
    if (incoming.method !== 'HEAD') headers['content-length'] = String(Buffer.byteLength(body));
    response.writeHead(status, headers).end(body);
  };
  const own = await listen(context, tls ? createTlsServer(tls, listener) : createServer(listener));
  const AWS_ENDPOINT_URL = `${tls ? 'https' : 'http'}://127.0.0.1:${own}`;
  const relay: Relay = { variables: { ...variables, AWS_ENDPOINT_URL }, misbehave: undefined };
  return relay;
}
