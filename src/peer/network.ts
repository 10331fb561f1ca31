import type { Clock } from '../base/clock.js';
import { systemNames } from '../base/system-names.js';
import type { PeerConnector } from './connector.js';
import type { PeerTransportDependencies, PeerTransportOptions } from './options.js';
import { RequestScope } from './request-scope.js';
import { PeerTransport } from './transport.js';

/** The connections of one member for Raft messages and snapshots. */
export type RaftTransport = Pick<
  PeerTransport,
  | 'handle'
  | 'send'
  | 'pauseAppends'
  | 'sendSnapshot'
  | 'addPeer'
  | 'updatePeer'
  | 'removePeer'
  | 'addRemote'
  | 'peerIds'
  | 'activePeerCount'
  | 'activeSinceMs'
  | 'statistics'
  | 'stop'
>;

/** Single requests to other members. They are aborted when their owner stops. */
export type PeerRequests = Pick<RequestScope, 'exchange' | 'close'>;

/**
 * How a member reaches the others: with etcd's peer protocol in the server, with any other means in tests.
 */
export interface PeerNetwork {
  createTransport(
    options: PeerTransportOptions,
    dependencies: Omit<PeerTransportDependencies, 'connector'>,
  ): RaftTransport;
  createRequests(dependencies: { readonly clock: Clock }): PeerRequests;
  /** Resolves a host name. Rejects with the system's error. */
  addressOf(host: string): Promise<string>;
}

/** {@link PeerNetwork} over HTTP/1.1. */
export class HttpPeerNetwork implements PeerNetwork {
  readonly #connector: PeerConnector;

  constructor(connector: PeerConnector) {
    this.#connector = connector;
  }

  createTransport(
    options: PeerTransportOptions,
    dependencies: Omit<PeerTransportDependencies, 'connector'>,
  ): PeerTransport {
    return new PeerTransport(options, { ...dependencies, connector: this.#connector });
  }

  createRequests({ clock }: { readonly clock: Clock }): RequestScope {
    return new RequestScope({ clock, connector: this.#connector });
  }

  async addressOf(host: string): Promise<string> {
    const [address = host] = await systemNames.addresses(host);
    return address;
  }
}
