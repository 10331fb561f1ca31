import { PREFIX_RULES } from '../../../src/base/quota-rule.js';

/** The keys of the client of the whole KV API. No other key comes after them, so it may delete ranges without an end. */
export const PREFIX = '~~/';

/** These may have a quota, which is stored under {@link RULE_KEY}. */
export const TENANT_PREFIX = `${PREFIX}tenant/`;
export const RULE_KEY = PREFIX_RULES + TENANT_PREFIX;

/** It is put once, and no range has it. */
export const LASTING_KEY = '~lasting';

export const isOfKvClient = (key: string): boolean =>
  [PREFIX, RULE_KEY, LASTING_KEY].some((start) => key.startsWith(start));

/** Nobody grants it. */
export const MISSING_LEASE = 0x4b56_0000n;
