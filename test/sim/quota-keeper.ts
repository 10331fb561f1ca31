import { PREFIX_RULES, ROLE_RULES } from '../../src/base/quota-rule.js';
import { Permission_Type as PermissionType } from '../../src/proto/generated/authpb.js';
import { Auth, KV } from '../../src/proto/generated/etcdserverpb.js';
import type { GuardedServer } from '../../src/start/index.js';
import type { Dice } from '../support/dice.js';
import { GrpcError } from '../support/grpc.js';
import { SimClient } from './client.js';
import type { SimMachine } from './member.js';
import type { Scheduler } from './scheduler.js';

const ROLE = 'tenant';
const PREFIX = 'register/';
/** The role's two ranges do not touch, so each needs its own watcher. One transaction can write to both. */
const ROLE_RANGES = [
  { start: 'group/0', end: 'group/3' },
  { start: 'group/4', end: 'group0' },
];
const ROLE_RULE = `${ROLE_RULES}${ROLE}`;
const PREFIX_RULE = `${PREFIX_RULES}${PREFIX}`;
const RULE_KEYS = [ROLE_RULE, PREFIX_RULE];
/** More than anybody writes. */
const LEAST_QUOTA_BYTES = 1e9;
const LONGEST_PAUSE_MS = 4000;
const LOOK_INTERVAL_MS = 100;
/** When the faults and the writes have ended, the counts must be right within this time. */
const SETTLING_MS = 20_000;

/** Whether a key, or a text that begins with one, is written by a {@link QuotaKeeper}. */
export const isOfQuotaKeeper = (key: string): boolean =>
  RULE_KEYS.some((rule) => key.startsWith(rule));

/**
 * Gives a role and a prefix quotas for keys that other clients write, and changes them now and then. Each member
 * follows these keys with watchers of its own, and in the end its counts must be those of its store.
 */
export class QuotaKeeper {
  readonly #machines: () => readonly SimMachine[];
  readonly #dice: Dice;
  readonly #scheduler: Scheduler;
  readonly #running: Promise<void>;
  #isStopped = false;
  #failure: unknown;

  constructor(machines: () => readonly SimMachine[], dice: Dice, scheduler: Scheduler) {
    this.#machines = machines;
    this.#dice = dice;
    this.#scheduler = scheduler;
    this.#running = this.#run().catch((error: unknown) => {
      this.#failure = error;
    });
  }

  /** Throws what was found wrong. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Resolves when the counts are checked, and the quotas are removed. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #run(): Promise<void> {
    await this.#insist((root) => root.call(Auth.methods.roleAdd, { name: ROLE }));
    for (const { start, end } of ROLE_RANGES) {
      const range = { key: Buffer.from(start), rangeEnd: Buffer.from(end) };
      const perm = { ...range, permType: PermissionType.WRITE };
      await this.#insist((root) =>
        root.call(Auth.methods.roleGrantPermission, { name: ROLE, perm }),
      );
    }
    for (const key of RULE_KEYS) await this.#putRule(key);
    for (await this.#pause(); !this.#isStopped; await this.#pause()) {
      await this.#putRule(this.#dice.oneOf(RULE_KEYS));
    }
    await this.#checkCounts();
    for (const key of RULE_KEYS) {
      await this.#insist((root) => root.call(KV.methods.deleteRange, { key: Buffer.from(key) }));
    }
  }

  /** Each member counts the keys of a changed rule again. */
  #putRule(key: string): Promise<void> {
    const value = Buffer.from(`{"bytes":${LEAST_QUOTA_BYTES + this.#dice.below(1000)}}`);
    return this.#insist((root) => root.call(KV.methods.put, { key: Buffer.from(key), value }));
  }

  async #checkCounts(): Promise<void> {
    const endMs = this.#scheduler.nowMs + SETTLING_MS;
    for (;;) {
      const wrong = this.#machines().flatMap(({ life, server }) =>
        server?.store.isReadable ? wrongCounts(server).map((text) => `${life}: ${text}`) : [],
      );
      if (wrong.length === 0) return;
      if (this.#scheduler.nowMs >= endMs) throw new Error(wrong.join('; '));
      await this.#scheduler.sleep(LOOK_INTERVAL_MS);
    }
  }

  async #insist(change: (root: SimClient) => Promise<unknown>): Promise<void> {
    for (;;) {
      const machine = this.#dice.oneOf(this.#machines());
      try {
        await change(new SimClient(machine, this.#scheduler));
        return;
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        if (error.message.includes('already exist')) return;
      }
      await this.#scheduler.sleep(LOOK_INTERVAL_MS);
    }
  }

  async #pause(): Promise<void> {
    const endMs = this.#scheduler.nowMs + this.#dice.below(LONGEST_PAUSE_MS);
    while (!this.#isStopped && this.#scheduler.nowMs < endMs) {
      await this.#scheduler.sleep(LOOK_INTERVAL_MS);
    }
  }
}

/** A restore may have taken a rule or a permission back, so these are read from the member. */
function wrongCounts({ auth, store, tenantQuotas }: GuardedServer): string[] {
  const tenants = [
    { name: ROLE, rule: ROLE_RULE, ranges: auth.writableBy(ROLE).intervals },
    { name: PREFIX, rule: PREFIX_RULE, ranges: [{ start: PREFIX, end: 'register0' }] },
  ];
  return tenants.flatMap(({ name, rule, ranges }) => {
    const records = ranges.flatMap(({ start, end }) => [...store.range({ start, end }).records]);
    const hasRule = store.countKeys(rule, '') > 0;
    const storedBytes = hasRule ? records.reduce((sum, { length }) => sum + length, 0) : undefined;
    const usedBytes = tenantQuotas.tenants.find((each) => each.name === name)?.quota.usedBytes;
    return usedBytes === storedBytes ? [] : [`${name} uses ${storedBytes} bytes, not ${usedBytes}`];
  });
}
