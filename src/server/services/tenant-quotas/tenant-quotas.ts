import { isDeepStrictEqual } from 'node:util';
import type { AuthState, KeyRanges } from '../../../auth/index.js';
import { EtcdError, errorText } from '../../../base/errors.js';
import { knob } from '../../../base/knob.js';
import type { Logger } from '../../../base/logger.js';
import { PREFIX_RULES, type QuotaRule, ROLE_RULES } from '../../../base/quota-rule.js';
import { Semaphore } from '../../../base/semaphore.js';
import type { MvccStore } from '../../../mvcc/index.js';
import type { PutRequest, RequestOp, TxnRequest } from '../../../proto/generated/etcdserverpb.js';
import type { Requester } from '../../../proto/internal-request.js';
import { writtenKeys } from '../../state/quota.js';
import { StoredRules, type StoredRulesDependencies } from './stored-rules.js';
import { TenantQuota, type TenantQuotaDependencies } from './tenant-quota.js';

/** Interval of checks for changed rules. */
const PERIOD_MS = knob('tenant-quotas.PERIOD_MS', 1000, [100]);
/** Maximum size of a record in addition to its key and value. */
const RECORD_OVERHEAD_BYTES = 48;

export interface TenantQuotasDependencies extends Pick<TenantQuotaDependencies, 'scope'> {
  readonly store: TenantQuotaDependencies['store'] &
    StoredRulesDependencies['store'] &
    Pick<MvccStore, 'valueLength' | 'isReadable'>;
  readonly auth: Pick<AuthState, 'revision' | 'rolesOf' | 'writableBy'>;
  readonly logger: Logger;
}

interface RoleQuota {
  /** What the role may write. */
  readonly keys: KeyRanges;
  readonly quota: TenantQuota;
}

/**
 * Limits the data of tenants, so that one of them cannot fill a cluster or overload it for all others. The quota of
 * a prefix applies to everybody who writes below it. That of a role measures the keys that the role may write, and
 * applies to its users.
 *
 * The member that receives a request refuses it before it is proposed. So the limits are approximate:
 * requests in progress are still written. The rules are read once per second instead of watched, because a
 * watch would slow down every put.
 */
export class TenantQuotas {
  /** How many requests were refused because of a quota. */
  refusals = 0;
  readonly #dependencies: TenantQuotasDependencies & TenantQuotaDependencies;
  readonly #logger: Logger;
  readonly #prefixRules: StoredRules;
  readonly #roleRules: StoredRules;
  readonly #byPrefix = new Map<string, TenantQuota>();
  readonly #byRole = new Map<string, RoleQuota>();
  /**
   * The lengths of all prefixes with a quota, in ascending order. They are used to find the quotas of a key.
   */
  #lengths: number[] = [];
  /** The revisions of the store and of the roles at which the rules were read. */
  #revision = 0;
  #authRevision = 0;

  constructor(dependencies: TenantQuotasDependencies) {
    // Only one quota counts at a time. The number of those that wait is limited by that of the rules.
    this.#dependencies = { ...dependencies, turns: new Semaphore(1) };
    this.#logger = dependencies.logger.child('server/tenant-quotas');
    const reading = { store: dependencies.store, logger: this.#logger };
    this.#prefixRules = new StoredRules(PREFIX_RULES, reading);
    this.#roleRules = new StoredRules(ROLE_RULES, reading);
  }

  start(): void {
    this.#update();
    this.#dependencies.scope.setInterval(() => this.#update(), PERIOD_MS.value);
  }

  /** The quotas by prefix. */
  get all(): ReadonlyMap<string, TenantQuota> {
    return this.#byPrefix;
  }

  /** The quotas of both kinds, with readable names. */
  get tenants(): { kind: string; name: string; quota: TenantQuota }[] {
    const text = (name: string): string => Buffer.from(name, 'latin1').toString();
    return [
      ...[...this.#byPrefix].map(([name, quota]) => ({ kind: 'prefix', name: text(name), quota })),
      ...[...this.#byRole].map(([name, { quota }]) => ({ kind: 'role', name, quota })),
    ];
  }

  get #isEmpty(): boolean {
    return this.#byPrefix.size + this.#byRole.size === 0;
  }

  /** @throws EtcdError if a put exceeds a limit */
  checkPut(caller: Requester, request: PutRequest): void {
    if (this.#isEmpty) return;
    const quotas = this.#of(caller, request.key);
    this.#check(quotas, (sizeOf) => {
      const bytes = sizeOf(request);
      return new Map(quotas.map((quota) => [quota, bytes]));
    });
  }

  /** @throws EtcdError if a branch of a transaction exceeds a limit */
  checkTxn(caller: Requester, request: TxnRequest): void {
    if (this.#isEmpty) return;
    const touched = new Set<TenantQuota>();
    for (const key of writtenKeys(request))
      for (const quota of this.#of(caller, key)) touched.add(quota);
    this.#check(touched, (sizeOf) =>
      costByQuota(request, { quotasOf: (key) => this.#of(caller, key), sizeOf }),
    );
  }

  /**
   * Deletes always have enough space, but count as writes.
   * @throws EtcdError if there are too many writes at the start of the deleted range
   */
  checkDelete(caller: Requester, key: Buffer): void {
    if (this.#isEmpty) return;
    this.#check(this.#of(caller, key), () => new Map());
  }

  #check(
    quotas: Iterable<TenantQuota>,
    costBy: (sizeOf: (put: PutRequest) => number) => ReadonlyMap<TenantQuota, number>,
  ): void {
    let sizes: ReadonlyMap<TenantQuota, number> | undefined;
    let growths: ReadonlyMap<TenantQuota, number> | undefined;
    for (const quota of quotas) {
      if (!quota.hasWritesLeft) throw this.#refusal('RequestTooManyRequests');
      sizes ??= costBy(sizeOfPut);
      if (quota.hasSpaceFor(sizes.get(quota) ?? 0)) continue;
      // Near the limit, subtract the size of replaced values, so that a tenant without free space can still
      // change its keys.
      growths ??= costBy(this.#growthOfPut);
      if (!quota.hasSpaceFor(growths.get(quota) ?? 0)) throw this.#refusal('NoSpace');
    }
  }

  #refusal(name: 'RequestTooManyRequests' | 'NoSpace'): EtcdError {
    this.refusals++;
    return new EtcdError(name);
  }

  /**
   * The bytes that a put adds to what it replaces. The index knows the length of the old value: a small
   * transaction can replace many large ones, and reading them would block this member.
   */
  readonly #growthOfPut = (put: PutRequest): number => {
    const length = this.#dependencies.store.valueLength(put.key.toString('latin1'));
    if (length === undefined) return sizeOfPut(put);
    return put.ignoreValue ? 0 : Math.max(0, put.value.length - length);
  };

  /** Rules themselves have no quota: it could prevent its own removal. */
  #of(caller: Requester, key: Buffer): TenantQuota[] {
    const found: TenantQuota[] = [];
    const start = key.toString('latin1', 0, ROLE_RULES.length);
    if (start === ROLE_RULES || start.startsWith(PREFIX_RULES)) return found;
    for (const length of this.#lengths) {
      if (length > key.length) break;
      const quota = this.#byPrefix.get(key.toString('latin1', 0, length));
      if (quota !== undefined) found.push(quota);
    }
    if (this.#byRole.size === 0) return found;
    for (const role of this.#dependencies.auth.rolesOf(caller)) {
      const limited = this.#byRole.get(role);
      if (limited?.keys.coversKey(key) === true) found.push(limited.quota);
    }
    return found;
  }

  /** Applies changed rules and roles. If the disk fails, the quotas stay as they are until the next attempt. */
  #update(): void {
    const { store, auth } = this.#dependencies;
    const isKnown = store.revision === this.#revision && auth.revision === this.#authRevision;
    if (isKnown || !store.isReadable) return;
    try {
      this.#limitPrefixes(this.#prefixRules.read());
      this.#limitRoles(this.#roleRules.read(), auth.revision !== this.#authRevision);
      this.#revision = store.revision;
      this.#authRevision = auth.revision;
    } catch (error) {
      this.#logger.warn('the quotas could not be read', { error: errorText(error) });
    }
  }

  #limitPrefixes(rules: ReadonlyMap<string, QuotaRule>): void {
    for (const [prefix, quota] of this.#byPrefix) {
      if (rules.get(prefix) === quota.rule) continue;
      quota.stop();
      this.#byPrefix.delete(prefix);
    }
    for (const [prefix, rule] of rules) {
      if (this.#byPrefix.has(prefix)) continue;
      this.#byPrefix.set(prefix, new TenantQuota(prefix, rule, this.#dependencies));
    }
    const lengths = new Set(Array.from(rules.keys(), ({ length }) => length));
    this.#lengths = [...lengths].sort((a, b) => a - b);
  }

  #limitRoles(stored: ReadonlyMap<string, QuotaRule>, haveRolesChanged: boolean): void {
    const { auth } = this.#dependencies;
    // Keys have a character for each byte, while the names of roles are text.
    const rules = new Map(
      Array.from(stored, ([name, rule]) => [Buffer.from(name, 'latin1').toString(), rule]),
    );
    for (const [role, { keys, quota }] of this.#byRole) {
      const hasSameKeys =
        !haveRolesChanged || isDeepStrictEqual(keys.intervals, auth.writableBy(role).intervals);
      if (hasSameKeys && rules.get(role) === quota.rule) continue;
      quota.stop();
      this.#byRole.delete(role);
    }
    for (const [role, rule] of rules) {
      if (this.#byRole.has(role)) continue;
      const keys = auth.writableBy(role);
      const quota = new TenantQuota(keys.intervals, rule, this.#dependencies);
      this.#byRole.set(role, { keys, quota });
    }
  }
}

const sizeOfPut = ({ key, value }: PutRequest): number =>
  key.length + value.length + RECORD_OVERHEAD_BYTES;

interface PutCosts {
  /** The quotas that apply to a key. */
  readonly quotasOf: (key: Buffer) => readonly TenantQuota[];
  readonly sizeOf: (put: PutRequest) => number;
}

/**
 * The bytes that a transaction needs from each quota: those of the more expensive branch. All quotas are added up
 * in one pass, because there may be a thousand of them, and as many puts.
 */
function costByQuota(request: TxnRequest, costs: PutCosts): Map<TenantQuota, number> {
  const larger = sumOf(request.success, costs);
  for (const [quota, bytes] of sumOf(request.failure, costs)) {
    larger.set(quota, Math.max(larger.get(quota) ?? 0, bytes));
  }
  return larger;
}

function sumOf(ops: readonly RequestOp[], costs: PutCosts): Map<TenantQuota, number> {
  const sum = new Map<TenantQuota, number>();
  const add = (quota: TenantQuota, bytes: number): void => {
    sum.set(quota, (sum.get(quota) ?? 0) + bytes);
  };
  for (const { requestPut, requestTxn } of ops) {
    if (requestPut !== undefined) {
      const quotas = costs.quotasOf(requestPut.key);
      const bytes = quotas.length === 0 ? 0 : costs.sizeOf(requestPut);
      for (const quota of quotas) add(quota, bytes);
    } else if (requestTxn !== undefined) {
      for (const [quota, bytes] of costByQuota(requestTxn, costs)) add(quota, bytes);
    }
  }
  return sum;
}
