/**
 * Limits of the replicated state. They are checked before a request is proposed, never when it is
 * applied: members may have different flags, and all must decide the same. A member counts its own
 * requests that are under way; those of other members can exceed a limit by their number.
 */
import type { AuthState } from '../../auth/index.js';
import type { ClientLimits } from '../../base/client-limits.js';
import { GrpcCode, RpcError } from '../../base/errors.js';
import { Role, User } from '../../proto/generated/authpb.js';
import type { KvorumServer } from '../../server/index.js';

function refusal(what: string, flag: string, limit: number): RpcError {
  const text = `etcdserver: ${what}: the cluster is at its limit (${flag}=${limit})`;
  return new RpcError(GrpcCode.resourceExhausted, text);
}

export class LeaseLimit {
  readonly #server: Pick<KvorumServer, 'lessor'>;
  readonly #maxLeases: number;
  #pending = 0;

  constructor(server: Pick<KvorumServer, 'lessor'>, maxLeases: number) {
    this.#server = server;
    this.#maxLeases = maxLeases;
  }

  /**
   * Counts a grant until the returned function is called.
   * @throws RpcError at the limit, unless the lease exists: that has an error of its own
   */
  reserve(id: bigint): () => void {
    const { lessor } = this.#server;
    const isFull = this.#maxLeases > 0 && lessor.size + this.#pending >= this.#maxLeases;
    if (isFull && lessor.get(id) === undefined) {
      throw refusal('too many leases', '--max-leases', this.#maxLeases);
    }
    this.#pending++;
    return () => {
      this.#pending--;
    };
  }
}

/** An amount of users and roles, and the size of their records. */
export interface AuthAmount {
  readonly users: number;
  readonly roles: number;
  readonly bytes: number;
}

/** More than a password's hash and the tags of a record take. */
export const AUTH_RECORD_BYTES = 128;

export class AuthLimits {
  readonly #server: Pick<KvorumServer, 'auth' | 'options'>;
  readonly #limits: ClientLimits;
  readonly #pending = { users: 0, roles: 0, bytes: 0 };
  #measured: (AuthAmount & { readonly revision: number }) | undefined;

  constructor(server: Pick<KvorumServer, 'auth' | 'options'>, limits: ClientLimits) {
    this.#server = server;
    this.#limits = limits;
  }

  /**
   * Counts what a request adds until the returned function is called.
   * @throws RpcError at a limit
   */
  reserve({ users = 0, roles = 0, bytes = 0 }: Partial<AuthAmount>): () => void {
    const added = { users, roles, bytes };
    // Measuring reads every record, so it is put off until a limit may be reached.
    if (this.#refusalOf(added) !== undefined) {
      const { auth } = this.#server;
      if (this.#measured?.revision !== auth.revision) this.#measured = measure(auth);
      const error = this.#refusalOf(added);
      if (error !== undefined) throw error;
    }
    const count = (sign: number): void => {
      for (const name of ['users', 'roles', 'bytes'] as const) {
        this.#pending[name] += sign * added[name];
      }
    };
    count(1);
    return () => count(-1);
  }

  /** Assumes that each change since the last measurement has added as much as a request can. */
  #refusalOf(added: AuthAmount): RpcError | undefined {
    const { auth, options } = this.#server;
    this.#measured ??= measure(auth);
    const measured = this.#measured;
    const changes = Math.abs(auth.revision - measured.revision);
    const exceeds = (name: keyof AuthAmount, limit: number, perChange: number): boolean =>
      limit > 0 &&
      added[name] > 0 &&
      measured[name] + changes * perChange + this.#pending[name] + added[name] > limit;
    const { maxUsers, maxRoles, maxAuthBytes } = this.#limits;
    if (exceeds('users', maxUsers, 1)) return refusal('too many users', '--max-users', maxUsers);
    if (exceeds('roles', maxRoles, 1)) return refusal('too many roles', '--max-roles', maxRoles);
    if (!exceeds('bytes', maxAuthBytes, options.maxRequestBytes)) return undefined;
    return refusal('users and roles are too large', '--max-auth-bytes', maxAuthBytes);
  }
}

function measure(auth: AuthState): AuthAmount & { revision: number } {
  const users = auth.users();
  const roles = auth.roles();
  let bytes = 0;
  for (const user of users) bytes += User.encode(user).length;
  for (const role of roles) bytes += Role.encode(role).length;
  return { users: users.length, roles: roles.length, bytes, revision: auth.revision };
}
