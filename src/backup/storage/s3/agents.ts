/** Node checks the certificates of object stores and proxies itself, so each socket needs its guard. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { setMaxListeners } from 'node:events';
import { type ClientRequestArgs, Agent as HttpAgent } from 'node:http';
import { type AgentOptions, Agent as HttpsAgent } from 'node:https';
import type { Duplex } from 'node:stream';
import { checkServerIdentity, type PeerCertificate, TLSSocket } from 'node:tls';
import { HttpProxyAgent } from 'http-proxy-agent';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { forFirstRequest } from '../../../base/go/http-client.js';
import { dial, lookupAll, PROBE_AFTER_MS, within } from '../../../base/go/net.js';
import { guardSocket } from '../../../transport/tls/sent-certificates.js';

const NEW_SOCKETS = 'net.client.socket';
/** As in Go's HTTP client. */
const DIAL_TIMEOUT_MS = 30_000;

/** The agents for requests through the proxy with this URL; '' for none. */
export function agentsFor(
  proxy: string,
  options: Pick<AgentOptions, 'keepAlive' | 'secureContext'>,
) {
  // Node would probe a connection after a second of silence, once it has been reused.
  const all = { ...options, keepAliveMsecs: PROBE_AFTER_MS, lookup: lookupAll };
  if (proxy !== '') {
    return { httpAgent: new ForwardAgent(proxy, all), httpsAgent: new TunnelAgent(proxy, all) };
  }
  return { httpAgent: direct(new HttpAgent(all)), httpsAgent: direct(new HttpsAgent(all)) };
}

/** Lets an agent connect by Go's rules. Destroying it also ends its attempts. */
function direct<Kind extends HttpAgent>(agent: Kind): Kind {
  const destroyed = new AbortController();
  setMaxListeners(0, destroyed.signal);
  const [secure, destroy] = [agent.createConnection.bind(agent), agent.destroy.bind(agent)];
  const open = async (options: ClientRequestArgs): Promise<Duplex | null | undefined> => {
    const target = { host: options.host ?? '', port: Number(options.port) };
    const socket = await within(DIAL_TIMEOUT_MS, (signal) => dial(target, { signal }), destroyed);
    return agent instanceof HttpsAgent
      ? guarded(secure(Object.assign({ socket }, options)))
      : socket;
  };
  return Object.assign(agent, {
    createConnection(
      options: ClientRequestArgs,
      connected: (error: unknown, socket?: unknown) => void,
    ) {
      open(options).then((socket) => connected(null, socket), connected);
    },
    destroy() {
      destroyed.abort();
      destroy();
    },
  });
}

function guarded<Socket>(socket: Socket): Socket {
  if (socket instanceof TLSSocket) forFirstRequest(guardSocket(socket));
  return socket;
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
