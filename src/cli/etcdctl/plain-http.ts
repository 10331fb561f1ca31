import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { parseEndpoint } from './grpc/endpoint.js';
import { dialTls } from './grpc/tls-socket.js';
import type { Session } from './session.js';

/** Several times the list of all findings. */
const MAX_ANSWER_CHARACTERS = 65_536;

/** The body of the answer to a GET; empty if the endpoint does not serve HTTP. */
export async function getText(endpoint: string, path: string, session: Session): Promise<string> {
  const { address, secure } = parseEndpoint(endpoint);
  const tls = await session.tlsSettings();
  const createConnection = (): Socket =>
    (secure ?? tls !== undefined)
      ? dialTls(address, tls ?? { client: undefined, serverName: undefined }, 'http/1.1')
      : connect(address);
  try {
    const request = get({
      ...{ path, createConnection },
      ...(address.kind === 'tcp' && { host: address.host, port: address.port }),
      signal: AbortSignal.timeout(session.commandTimeoutMs),
    });
    // An error during the answer is reported by its body too.
    request.on('error', () => {});
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    let text = '';
    for await (const part of response.setEncoding('utf8')) {
      text += part;
      if (text.length > MAX_ANSWER_CHARACTERS) break;
    }
    return text;
  } catch {
    return '';
  }
}
