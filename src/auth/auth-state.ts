import { EtcdError } from '../base/errors.js';
import { Permission_Type as PermissionType, Role, User } from '../proto/generated/authpb.js';
import { NOBODY, type Requester } from '../proto/internal-request.js';
import {
  type AuthBucket,
  type AuthRecord,
  type AuthRecords,
  ENABLED_KEY,
  REVISION_KEY,
  revisionRecord,
} from './auth-records.js';
import type { AuthChangeRequest } from './auth-request.js';
import { decide, ROOT } from './decisions.js';
import type { Interval } from './interval-tree.js';
import { KeyRanges } from './key-ranges.js';

const FIRST_REVISION = 1;

/** Is told about changes of users and roles. Its methods must not throw. */
export interface AuthObserver {
  /** Permissions may have changed. */
  changed(): void;
}

/** The permissions of one user. */
interface Rights {
  readonly isAdmin: boolean;
  readonly roles: readonly string[];
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

/**
 * Users, roles, and whether authentication is enabled. This is replicated state: it changes only when log
 * entries are applied, and is identical on all members to the byte. It contains only what the three buckets
 * contain, so a restart or a leader's snapshot restores it exactly.
 *
 * ```ts
 * const change = auth.decide(request, requester); // may throw an EtcdError, changes nothing
 * auth.commit(change);                            // cannot fail
 * ```
 */
export class AuthState {
  readonly #clusterId: bigint;
  readonly #records: AuthRecords;
  /** Keys are latin1 strings, which sort in the same order as their bytes. */
  #buckets: Readonly<Record<AuthBucket, Map<string, Buffer>>> = emptyBuckets();
  /** Cached permissions of the users that have made requests since the last change. */
  readonly #rights = new Map<string, Rights>();
  readonly #observers: AuthObserver[] = [];
  #isEnabled = false;
  #revision = FIRST_REVISION;

  constructor(
    options: { readonly clusterId: bigint },
    dependencies: { readonly records: AuthRecords },
  ) {
    this.#clusterId = options.clusterId;
    this.#records = dependencies.records;
  }

  /** Adds an observer for as long as this state lives. */
  observe(observer: AuthObserver): void {
    this.#observers.push(observer);
  }

  #notify(): void {
    for (const observer of this.#observers) observer.changed();
  }

  /** Replaces the state with the persisted records. */
  restore(records: Iterable<AuthRecord>): void {
    this.#buckets = emptyBuckets();
    this.#take(records);
    // Notify later: the rest of the restored state appears in the same step.
    queueMicrotask(() => this.#notify());
  }

  /**
   * Refuses every request until {@link restore}. It is used while a snapshot is installed, when the data may
   * already belong to a state with other users.
   */
  close(): void {
    this.#buckets = emptyBuckets();
    this.#rights.clear();
    this.#isEnabled = true;
  }

  /**
   * Persists the revision of a new member's state. A member that receives this state as a snapshot must
   * continue from the same number.
   */
  persistRevision(): void {
    if (!this.#buckets.auth.has(REVISION_KEY)) this.commit([revisionRecord(this.#revision)]);
  }

  /** Whether authentication is enabled, so requests need a user with permission. */
  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** The number of changes to users, roles and permissions so far; 1 in a new store. */
  get revision(): number {
    return this.#revision;
  }

  /** Makes password salts differ between clusters. */
  get clusterId(): bigint {
    return this.#clusterId;
  }

  hasUser(name: string): boolean {
    return this.#rights.has(name) || this.#buckets.authUsers.has(latin1(name));
  }

  user(name: string): User | undefined {
    const value = this.#buckets.authUsers.get(latin1(name));
    return value === undefined ? undefined : User.decode(value);
  }

  role(name: string): Role | undefined {
    const value = this.#buckets.authRoles.get(latin1(name));
    return value === undefined ? undefined : Role.decode(value);
  }

  /** All users, sorted by the bytes of their names. */
  users(): User[] {
    return inOrder(this.#buckets.authUsers).map((value) => User.decode(value));
  }

  /** All roles, sorted by the bytes of their names. */
  roles(): Role[] {
    return inOrder(this.#buckets.authRoles).map((value) => Role.decode(value));
  }

  /**
   * Returns the records that a request would change, without changing them.
   * @throws EtcdError if the requester lacks the permission, or the request is invalid
   */
  decide(request: AuthChangeRequest, requester: Requester): readonly AuthRecord[] {
    this.checkAdmin(requester);
    return decide(this, request);
  }

  /** Applies a change that was decided on the current state. */
  commit(change: readonly AuthRecord[]): void {
    if (change.length === 0) return;
    this.#take(change);
    for (const { bucket, key, value } of change) {
      if (value === undefined) this.#records.delete(bucket, key);
      else this.#records.put(bucket, key, value);
    }
    this.#notify();
  }

  #take(records: Iterable<AuthRecord>): void {
    for (const { bucket, key, value } of records) {
      const entries = this.#buckets[bucket];
      if (value === undefined) entries.delete(key.toString('latin1'));
      else entries.set(key.toString('latin1'), value);
    }
    const { auth } = this.#buckets;
    const revision = auth.get(REVISION_KEY);
    this.#revision = revision === undefined ? FIRST_REVISION : Number(revision.readBigUInt64BE());
    const enabled = auth.get(ENABLED_KEY);
    this.#isEnabled = enabled?.length === 1 && enabled[0] === 1;
    this.#rights.clear();
  }

  /** The requester for requests that the member makes itself, for example to revoke an expired lease. */
  get ownRequester(): Requester {
    return this.#isEnabled ? { userName: ROOT, authRevision: this.#revision } : NOBODY;
  }

  /** @throws EtcdError UserEmpty, UserNotFound, PermissionDenied unless the requester has the role `root` */
  checkAdmin({ userName }: Requester): void {
    if (!this.#isEnabled) return;
    if (userName === '') throw new EtcdError('UserEmpty');
    const rights = this.#rightsOf(userName);
    if (rights === undefined) throw new EtcdError('UserNotFound');
    if (!rights.isAdmin) throw new EtcdError('PermissionDenied');
  }

  /** Whether the requester has the role `root`. */
  isAdmin({ userName }: Requester): boolean {
    return !this.#isEnabled || this.#rightsOf(userName)?.isAdmin === true;
  }

  /**
   * Checks that the requester is a user, with its current permissions.
   * @throws EtcdError UserEmpty, AuthOldRevision, PermissionDenied if not
   */
  checkUser(requester: Requester): void {
    if (this.#isEnabled) this.#currentRights(requester);
  }

  /**
   * Checks that the requester may read or write all keys of [key, rangeEnd), in the form of requests.
   * @throws EtcdError UserEmpty, AuthOldRevision, PermissionDenied if not
   */
  checkKeys(requester: Requester, access: 'read' | 'write', key: string, rangeEnd: string): void {
    if (!this.#isEnabled) return;
    const rights = this.#currentRights(requester);
    if (rights.isAdmin || rights[access].covers(key, rangeEnd)) return;
    throw new EtcdError('PermissionDenied');
  }

  /** Like {@link checkKeys}, for the bytes of a request. */
  checkRange(
    requester: Requester,
    access: 'read' | 'write',
    { key, rangeEnd }: { readonly key: Buffer; readonly rangeEnd: Buffer },
  ): void {
    if (!this.#isEnabled) return;
    const rights = this.#currentRights(requester);
    if (rights.isAdmin) return;
    const isCovered =
      rangeEnd.length === 0
        ? rights[access].coversKey(key)
        : rights[access].covers(key.toString('latin1'), rangeEnd.toString('latin1'));
    if (!isCovered) throw new EtcdError('PermissionDenied');
  }

  /**
   * The ranges that the requester may read, ascending and without overlaps; undefined: all keys.
   * @throws EtcdError UserEmpty, AuthOldRevision, PermissionDenied if the requester is not a known user
   */
  readableKeys(requester: Requester): readonly Interval[] | undefined {
    if (!this.#isEnabled) return undefined;
    const rights = this.#currentRights(requester);
    return rights.isAdmin ? undefined : rights.read.intervals;
  }

  /** The roles of the requester; none without authentication. */
  rolesOf({ userName }: Requester): readonly string[] {
    return (this.#isEnabled ? this.#rightsOf(userName)?.roles : undefined) ?? [];
  }

  /** The keys that a role's permissions allow to write; none if there is no such role. */
  writableBy(role: string): KeyRanges {
    return keysAllowed(this.role(role)?.keyPermission ?? [], PermissionType.WRITE);
  }

  #currentRights({ userName, authRevision }: Requester): Rights {
    if (authRevision === 0) throw new EtcdError('UserEmpty');
    // The user's permissions may have changed since login. Clients react to this error by logging in again
    // and retrying.
    if (authRevision < this.#revision) throw new EtcdError('AuthOldRevision');
    const rights = this.#rightsOf(userName);
    if (rights === undefined) throw new EtcdError('PermissionDenied');
    return rights;
  }

  #rightsOf(userName: string): Rights | undefined {
    const known = this.#rights.get(userName);
    if (known !== undefined) return known;
    const user = this.user(userName);
    if (user === undefined) return undefined;
    const permissions = user.roles.flatMap((role) => this.role(role)?.keyPermission ?? []);
    const rights = {
      isAdmin: user.roles.includes(ROOT),
      roles: user.roles,
      read: keysAllowed(permissions, PermissionType.READ),
      write: keysAllowed(permissions, PermissionType.WRITE),
    };
    // Needs no limit: there is at most one entry per user.
    this.#rights.set(userName, rights);
    return rights;
  }
}

function keysAllowed(permissions: Role['keyPermission'], type: PermissionType): KeyRanges {
  return new KeyRanges(
    permissions.filter(
      ({ permType }) => permType === type || permType === PermissionType.READWRITE,
    ),
  );
}

const emptyBuckets = () => ({ auth: new Map(), authRoles: new Map(), authUsers: new Map() });

const latin1 = (name: string): string => Buffer.from(name).toString('latin1');

function inOrder(bucket: ReadonlyMap<string, Buffer>): Buffer[] {
  return [...bucket].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, value]) => value);
}
