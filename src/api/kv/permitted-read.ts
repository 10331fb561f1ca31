import { EtcdError, type RpcError } from '../../base/errors.js';
import type { RangeRequest, TxnRequest } from '../../proto/generated/etcdserverpb.js';
import type { KvorumServer } from '../../server/index.js';
import type { CallContext, Message, Responder } from '../../transport/index.js';

/** The parts of a member that know callers and their permissions. */
type Rights = Pick<KvorumServer, 'auth' | 'callers' | 'access'>;

/**
 * Checks whether the caller may read the range. Call it after the linearizable wait, so that permissions are
 * current. Throws EtcdError if not.
 */
export function checkRangeRead(
  { auth, callers, access }: Rights,
  request: RangeRequest,
  context: CallContext,
): void {
  if (auth.isEnabled) access.checkRange(callers.of(context), request);
}

/** Like {@link checkRangeRead}, for a transaction. */
export function checkTxn(
  { auth, callers, access }: Rights,
  request: TxnRequest,
  context: CallContext,
): void {
  if (auth.isEnabled) access.checkTxn(callers.of(context), request);
}

/**
 * The revision of users and roles by which reads are permitted now; undefined while everybody may read
 * everything. A read that takes several turns of the event loop must be refused if this has changed.
 */
export function rightsRevision({ auth }: Pick<Rights, 'auth'>): number | undefined {
  return auth.isEnabled ? auth.revision : undefined;
}

/**
 * Wraps the responder of a read that may take several turns of the event loop. If users or roles change
 * before the response is ready, the call is refused; clients then log in again and retry. That includes a
 * member that learns from a snapshot, while the read waits for it, that authentication is enabled.
 */
export function refuseIfRightsChange(rights: Rights, responder: Responder): Responder {
  return new RightsCheckingResponder(rights, responder);
}

class RightsCheckingResponder implements Responder {
  readonly #rights: Rights;
  readonly #revision: number | undefined;
  readonly #responder: Responder;

  constructor(rights: Rights, responder: Responder) {
    this.#rights = rights;
    this.#revision = rightsRevision(rights);
    this.#responder = responder;
  }

  respond(error: RpcError | null, response?: Message): void {
    const isOld = rightsRevision(this.#rights) !== this.#revision;
    if (error === null && isOld) this.#responder.respond(new EtcdError('AuthOldRevision'));
    else this.#responder.respond(error, response);
  }
}
