import type { Socket } from 'node:net';
import { GrpcCode, RpcError } from '../../base/errors.js';
import { type CallContext, type ClientIdentity, clientIdentity } from '../../transport/index.js';
import type { Exchange } from './exchange.js';

const METADATA_PREFIX = 'grpc-metadata-';
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/** A connection's client, for calls that may use the name in its certificate and for those that may not. */
interface Identities {
  readonly named: ClientIdentity;
  readonly anonymous: ClientIdentity;
}

/** Cached identities of clients: a connection makes many calls. */
const identities = new WeakMap<Socket, Identities>();

/**
 * The metadata of an HTTP request for a gRPC method: the header `Grpc-Metadata-X` becomes the metadata `x`.
 */
export class RequestContext implements CallContext {
  readonly #exchange: Pick<Exchange, 'headers' | 'socket'>;
  readonly #certificateNamesUser: boolean;

  constructor(exchange: Pick<Exchange, 'headers' | 'socket'>, certificateNamesUser: boolean) {
    this.#exchange = exchange;
    this.#certificateNamesUser = certificateNamesUser;
  }

  metadata(name: string): string | undefined {
    const { headers } = this.#exchange;
    const own = name === 'authorization' ? headers.authorization : undefined;
    const value = own ?? headers[`${METADATA_PREFIX}${name}`];
    return Array.isArray(value) ? value[0] : value;
  }

  get client(): ClientIdentity {
    const { named, anonymous } = identitiesOf(this.#exchange.socket);
    return this.#certificateNamesUser ? named : anonymous;
  }

  /** The client's timeout; undefined: none. Throws RpcError. */
  get timeoutMs(): number | undefined {
    const text = this.#exchange.headers['grpc-timeout'];
    if (typeof text !== 'string' || text === '') return undefined;
    const [, digits, unit = ''] = /^([+-]?\d+)([HMSmun])$/.exec(text) ?? [];
    if (digits !== undefined) return Number(digits) * (UNIT_MS[unit] ?? 0);
    throw new RpcError(GrpcCode.invalidArgument, `invalid grpc-timeout: ${text}`);
  }
}

function identitiesOf(socket: Socket): Identities {
  const known = identities.get(socket);
  if (known !== undefined) return known;
  const { address, commonName } = clientIdentity(socket, true);
  const anonymous = { address, commonName: undefined };
  // In etcd, certificates do not identify users here. A certificate without a common name leaves this to
  // the token.
  const named = commonName === '' ? anonymous : { address, commonName };
  const both = { named, anonymous };
  identities.set(socket, both);
  return both;
}
