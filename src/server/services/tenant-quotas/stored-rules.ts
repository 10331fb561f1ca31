import { errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import { prefixEnd } from '../../../base/prefix-end.js';
import { MAX_RULE_BYTES, MAX_RULES, parseRule, type QuotaRule } from '../../../base/quota-rule.js';
import { type MvccStore, Slice } from '../../../mvcc/index.js';
import { KeyValue } from '../../../proto/generated/mvccpb.js';

export interface StoredRulesDependencies {
  readonly store: Pick<MvccStore, 'openCursor' | 'countKeys' | 'sizeAt' | 'revision'>;
  readonly logger: Logger;
}

interface StoredRule {
  readonly modRevision: number;
  /** Undefined if it is invalid. */
  readonly rule: QuotaRule | undefined;
}

/** Reads the rules that are stored below a prefix. The rest of each key is the name of its rule. */
export class StoredRules {
  readonly #start: string;
  readonly #end: string;
  readonly #dependencies: StoredRulesDependencies;
  #known = new Map<string, StoredRule>();
  /** The number of ignored rules by the reason that was logged. */
  readonly #ignored = new Map<string, number>();

  constructor(prefix: string, dependencies: StoredRulesDependencies) {
    this.#start = prefix;
    this.#end = prefixEnd(Buffer.from(prefix, 'latin1')).toString('latin1');
    this.#dependencies = dependencies;
  }

  /**
   * The valid rules by name. A rule that has not changed is the same object as before.
   * @throws if the disk fails
   */
  read(): Map<string, QuotaRule> {
    const count = this.#dependencies.store.countKeys(this.#start, this.#end);
    this.#warnOfIgnored('there are too many quotas, the last ones are ignored', count - MAX_RULES);
    if (count + this.#known.size > 0) this.#known = this.#find();
    const valid = new Map<string, QuotaRule>();
    for (const [name, { rule }] of this.#known) if (rule !== undefined) valid.set(name, rule);
    return valid;
  }

  /**
   * Everybody who may write a rule could make all members read a gigabyte at the same moment, so large ones are
   * skipped, by their size in the index.
   */
  #find(): Map<string, StoredRule> {
    const { store } = this.#dependencies;
    const { revision } = store;
    const found = new Map<string, StoredRule>();
    let largeCount = 0;
    // The number of rules and their size are limited, so this needs no second turn.
    const slice = new Slice(Number.POSITIVE_INFINITY);
    const cursor = store.openCursor(this.#start, this.#end, { revision }, slice);
    for (let seen = 0; seen < MAX_RULES && cursor.next(); seen++) {
      const { key, modRevision } = cursor;
      // Look at the key first: the index takes long to find a key of a megabyte.
      if (key.length > MAX_RULE_BYTES || (store.sizeAt(key, revision) ?? 0) > MAX_RULE_BYTES) {
        largeCount++;
        continue;
      }
      const name = key.slice(this.#start.length);
      const known = this.#known.get(name);
      if (known?.modRevision === modRevision) found.set(name, known);
      else found.set(name, { modRevision, rule: this.#parse(key, cursor.record(false)) });
    }
    this.#warnOfIgnored('ignored quotas that are too large', largeCount);
    return found;
  }

  #parse(key: string, record: Buffer): QuotaRule | undefined {
    try {
      return parseRule(KeyValue.decode(record).value.toString());
    } catch (error) {
      this.#dependencies.logger.warn('ignored an invalid quota', { key, error: errorText(error) });
      return undefined;
    }
  }

  #warnOfIgnored(reason: string, count: number): void {
    const isNew = count > 0 && this.#ignored.get(reason) !== count;
    if (isNew) this.#dependencies.logger.warn(reason, { count });
    this.#ignored.set(reason, count);
  }
}
