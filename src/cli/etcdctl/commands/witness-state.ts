import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { parseEndpoint } from '../grpc/endpoint.js';
import { dialTls } from '../grpc/tls-socket.js';
import type { Session } from '../session.js';

/** The line has one sentence. */
const MAX_ANSWER_CHARACTERS = 4096;
/** Without control characters, which a terminal would obey. */
const LINE = /^\[\+\]witness \w+: (\P{C}*)/u;

/**
 * `<state>: <reason>` of a member's witness. etcd's Status has no field for it, and its `errors`
 * would make kubeadm stop, so this asks the member's check `/readyz/witness`. Undefined if the
 * member has no witness, or does not serve HTTP at this endpoint.
 */
export async function witnessOf(endpoint: string, session: Session): Promise<string | undefined> {
  const { address, secure } = parseEndpoint(endpoint);
  const tls = await session.tlsSettings();
  const createConnection = (): Socket =>
    (secure ?? tls !== undefined)
      ? dialTls(address, tls ?? { client: undefined, serverName: undefined }, 'http/1.1')
      : connect(address);
  try {
    const request = get({
      ...{ path: '/readyz/witness?verbose', createConnection },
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
    return LINE.exec(text)?.[1];
  } catch {
    return undefined;
  }
}
