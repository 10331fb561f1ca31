/** Node checks the certificates of object stores and proxies itself, so each socket needs its guard. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { Agent as HttpAgent } from 'node:http';
import { type AgentOptions, Agent as HttpsAgent } from 'node:https';
import { checkServerIdentity, type PeerCertificate, TLSSocket } from 'node:tls';
import { HttpProxyAgent } from 'http-proxy-agent';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { guardSocket } from '../../../transport/tls/sent-certificates.js';

const NEW_SOCKETS = 'net.client.socket';

/** The agents for requests through the proxy with this URL; '' for none. */
export function agentsFor(
  proxy: string,
  options: Pick<AgentOptions, 'keepAlive' | 'secureContext'>,
) {
  return proxy === ''
    ? { httpAgent: new HttpAgent(options), httpsAgent: new DirectAgent(options) }
    : { httpAgent: new ForwardAgent(proxy, options), httpsAgent: new TunnelAgent(proxy, options) };
}

function guarded<Socket>(socket: Socket): Socket {
  if (socket instanceof TLSSocket) guardSocket(socket);
  return socket;
}

class DirectAgent extends HttpsAgent {
  override createConnection(...parameters: Parameters<HttpsAgent['createConnection']>) {
    return guarded(super.createConnection(...parameters));
  }
}

class ForwardAgent extends HttpProxyAgent<string> {
  override async connect(...parameters: Parameters<HttpProxyAgent<string>['connect']>) {
    return guarded(await super.connect(...parameters));
  }
}

/** Trusts the given CAs for the server behind the proxy, too. */
class TunnelAgent extends HttpsProxyAgent<string> {
  override connect(...[request, options]: Parameters<HttpsProxyAgent<string>['connect']>) {
    const trust = {
      secureContext: this.connectOpts.secureContext,
      // For a server that is named by its address, Node would expect the name of the proxy.
      checkServerIdentity: (_: string, names: PeerCertificate) =>
        checkServerIdentity(options.host ?? '', names),
    };
    // The library opens the socket to the proxy at once, and keeps it to itself.
    const guard = (message: unknown) => guarded((message as { socket: unknown }).socket);
    subscribe(NEW_SOCKETS, guard);
    const tunnel = super.connect(request, Object.assign(options, trust));
    unsubscribe(NEW_SOCKETS, guard);
    return tunnel.then(guarded);
  }
}
