import { invariant } from '../../../base/invariant.js';
import { knob } from '../../../base/knob.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import type { QuotaRule } from '../../../base/quota-rule.js';
import { Scope } from '../../../base/scope.js';
import type { Semaphore } from '../../../base/semaphore.js';
import {
  ALL_KEYS,
  type Inspector,
  type KeyInterval,
  type MvccStore,
  type WatchSink,
} from '../../../mvcc/index.js';
import { Event } from '../../../proto/generated/mvccpb.js';
import { WriteAllowance } from './write-allowance.js';

/** Delay before the keys are counted again, for example because the store was being replaced. */
const RETRY_MS = knob('tenant-quota.RETRY_MS', 1000, [20, 100]);

export interface TenantQuotaDependencies {
  readonly store: Pick<MvccStore, 'openWatchStream' | 'sizeAt'> & {
    readonly inspector: Pick<Inspector, 'usage'>;
  };
  readonly scope: Scope;
  /** The quotas take turns to count, because the store counts only a few prefixes at a time. */
  readonly turns: Semaphore;
}

/** The keys of a tenant: those below a prefix, or those in ascending ranges without overlaps. */
export type TenantKeys = string | readonly KeyInterval[];

/** Measures the data of one tenant. Its keys are counted once, and then watched. So other writes cost nothing. */
export class TenantQuota implements WatchSink {
  readonly rule: QuotaRule;
  readonly #keys: TenantKeys;
  readonly #dependencies: TenantQuotaDependencies;
  readonly #writes: WriteAllowance;
  #stream: ReturnType<MvccStore['openWatchStream']> | undefined;
  readonly #scope: Scope;
  #usedBytes: number | undefined;

  constructor(keys: TenantKeys, rule: QuotaRule, dependencies: TenantQuotaDependencies) {
    this.rule = rule;
    this.#keys = keys;
    this.#dependencies = dependencies;
    this.#scope = new Scope(dependencies.scope);
    this.#scope.onClose(() => this.#stream?.close());
    this.#writes = new WriteAllowance(rule.writesPerSecond, dependencies.scope);
    void this.#count();
  }

  /** The size of all its keys and values; undefined until they are counted. */
  get usedBytes(): number | undefined {
    return this.#usedBytes;
  }

  get hasWritesLeft(): boolean {
    return this.#writes.isLeft;
  }

  /** Always true until the keys are counted. */
  hasSpaceFor(bytes: number): boolean {
    return bytes <= 0 || (this.#usedBytes ?? 0) + bytes <= this.rule.maxBytes;
  }

  stop(): void {
    this.#scope.close();
  }

  async #count(): Promise<void> {
    const { store, turns } = this.#dependencies;
    await turns.take();
    using _turn = turns.slot;
    try {
      if (this.#scope.isClosed) return;
      const keys = this.#keys;
      const [prefix, allowed] = typeof keys === 'string' ? [keys, ALL_KEYS] : ['', keys];
      const { total, revision } = await store.inspector.usage(
        {
          prefix,
          delimiter: '/',
          limit: 1,
          order: 'bytes',
          descend: false,
          allowed,
          writesSince: () => 0,
        },
        { isGone: false },
      );
      if (this.#scope.isClosed) return;
      this.#usedBytes = total.liveBytes;
      this.#watchFrom(revision + 1);
    } catch {
      this.#scheduleCount();
    }
  }

  #watchFrom(startRevision: number): void {
    invariant(this.#stream === undefined, 'a quota has one stream, or writes would count twice');
    this.#stream = this.#dependencies.store.openWatchStream(this);
    for (const range of watchedRanges(this.#keys)) {
      this.#stream.create({
        id: 0n,
        ...range,
        startRevision,
        noPut: false,
        noDelete: false,
        prevKv: false,
        progressNotify: false,
        fragment: false,
      });
    }
  }

  #scheduleCount(): void {
    if (this.#scope.isClosed) return;
    this.#stream?.close();
    this.#stream = undefined;
    this.#scope.setTimeout(() => void this.#count(), RETRY_MS.value);
  }

  events(_id: bigint, _revision: number, events: readonly Buffer[]): boolean {
    this.#writes.used(events.length);
    let grownBytes = 0;
    // Nested transactions can change a key twice in one revision, and the index knows only the sum.
    const countedAt = new Map<string, number>();
    for (const event of events) {
      const { kv } = Event.decode(event);
      if (kv === undefined) continue;
      const key = kv.key.toString('latin1');
      if (countedAt.get(key) === kv.modRevision) continue;
      countedAt.set(key, kv.modRevision);
      const bytes = this.#growthBy(key, kv.modRevision);
      if (bytes === undefined) {
        this.#scheduleCount();
        return true;
      }
      grownBytes += bytes;
    }
    this.#usedBytes = (this.#usedBytes ?? 0) + grownBytes;
    return true;
  }

  /**
   * By how many bytes a revision increases the stored data of a key, without old versions. The index knows this. The event
   * could contain the replaced record, but then a deletion of many keys would read all of them into memory.
   *
   * Undefined if a compaction has overtaken the watch, for example during the first count.
   */
  #growthBy(key: string, revision: number): number | undefined {
    const { store } = this.#dependencies;
    const before = store.sizeAt(key, revision - 1);
    const after = store.sizeAt(key, revision);
    return before === undefined || after === undefined ? undefined : after - before;
  }

  progress(): void {}

  compacted(): void {
    this.#scheduleCount();
  }

  failed(): void {
    this.#scheduleCount();
  }
}

/** The ranges in the form that watches use: no key is empty, and a zero byte is the end of all keys. */
function watchedRanges(keys: TenantKeys): KeyInterval[] {
  if (typeof keys === 'string') {
    return [
      { start: keys || '\0', end: prefixEnd(Buffer.from(keys, 'latin1')).toString('latin1') },
    ];
  }
  return keys.map(({ start, end }) => ({
    start: start || '\0',
    end: end >= '\u0100' ? '\0' : end,
  }));
}
