import { errorText, GrpcCode, RpcError } from '../../base/errors.js';
import type { Requester } from '../../proto/internal-request.js';
import type { KvorumServer } from '../../server/index.js';
import type { CallContext } from '../../transport/index.js';

/** Go's names of the status codes with which a watch can be refused. */
const CODE_NAMES: Readonly<Partial<Record<GrpcCode, string>>> = {
  [GrpcCode.invalidArgument]: 'InvalidArgument',
  [GrpcCode.permissionDenied]: 'PermissionDenied',
  [GrpcCode.unauthenticated]: 'Unauthenticated',
};

/**
 * Checks what the client of one stream may watch. The error texts are etcd's: by these texts, clients decide
 * whether to log in again and retry, or to give up.
 */
export class WatchRights {
  readonly #server: Pick<KvorumServer, 'auth' | 'callers'>;
  readonly #call: CallContext;
  /** The user's name at the last check; undefined if there was none. */
  #userName: string | undefined;

  constructor(server: Pick<KvorumServer, 'auth' | 'callers'>, call: CallContext) {
    this.#server = server;
    this.#call = call;
  }

  /** Returns why the client may not start a watch on a range; undefined if it may. */
  refusalOf(start: string, end: string): string | undefined {
    if (!this.#server.auth.isEnabled) return undefined;
    return this.#refusalOf(start, end, () => {
      const caller = this.#server.callers.of(this.#call);
      this.#userName = caller.userName;
      return caller;
    });
  }

  /**
   * Returns why the client may not continue to watch a range; undefined if it may. The token may have expired
   * meanwhile; only the permissions of the user count.
   */
  refusalToContinue(start: string, end: string): string | undefined {
    return this.#refusalOf(start, end, () => this.#currentRequester());
  }

  /** True if the client may watch every key, so its watches need no check. */
  get coversAllKeys(): boolean {
    const { auth } = this.#server;
    return (
      !auth.isEnabled || (this.#userName !== undefined && auth.isAdmin(this.#currentRequester()))
    );
  }

  #currentRequester(): Requester {
    const { auth, callers } = this.#server;
    if (this.#userName === undefined) return callers.of(this.#call);
    return { userName: this.#userName, authRevision: auth.revision };
  }

  #refusalOf(start: string, end: string, who: () => Requester): string | undefined {
    try {
      this.#server.auth.checkKeys(who(), 'read', start, end);
      return undefined;
    } catch (error) {
      if (!(error instanceof RpcError)) return errorText(error);
      return `rpc error: code = ${CODE_NAMES[error.code] ?? 'Unknown'} desc = ${error.message}`;
    }
  }
}
