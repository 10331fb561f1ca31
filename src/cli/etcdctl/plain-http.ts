import { type ClientRequest, get } from 'node:http';
import { forFirstRequest } from '../../base/go/http-client.js';
import { hostOf, parseEndpoint } from './grpc/endpoint.js';
import { reach } from './grpc/route.js';
import { dialTls } from './grpc/tls-socket.js';
import type { Session } from './session.js';

/** Several times the list of all findings. */
const MAX_ANSWER_CHARACTERS = 65_536;

/** The body of the answer to a GET; empty if the endpoint does not serve HTTP. */
export async function getText(endpoint: string, path: string, session: Session): Promise<string> {
  const { address, secure } = parseEndpoint(endpoint);
  const tls = await session.tlsSettings();
  try {
    // The way of the gRPC calls, which are known to arrive.
    const plain = await reach(address, { timeoutMs: session.commandTimeoutMs });
    const settings = tls ?? { client: undefined, serverName: undefined };
    const target = { host: hostOf(address), socket: plain };
    const socket = (secure ?? tls !== undefined) ? dialTls(target, settings, 'http/1.1') : plain;
    const request = get({
      path,
      createConnection: () => forFirstRequest(socket),
      ...(address.kind === 'tcp' && { host: address.host, port: address.port }),
      signal: AbortSignal.timeout(session.commandTimeoutMs),
    });
    return await readBody(request, MAX_ANSWER_CHARACTERS);
  } catch {
    return '';
  }
}

/** The body of the answer to a request. It stops reading when it has more than `maxCharacters`. */
export function readBody(request: ClientRequest, maxCharacters = Infinity): Promise<string> {
  return new Promise((resolve, reject) => {
    request.on('error', reject).on('response', (response) => {
      let body = '';
      response.on('error', reject).on('end', () => resolve(body));
      response.setEncoding('utf8').on('data', (text: string) => {
        body += text;
        if (body.length <= maxCharacters) return;
        resolve(body);
        request.destroy();
      });
    });
  });
}
