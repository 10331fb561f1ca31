/**
 * The prefix of the keys that contain the limits of prefixes. Each limit is an ordinary key, so it is
 * replicated, saved and restored like all others. Everybody who may write such a key can change the limit.
 */
export const PREFIX_RULES = 'kvorum/quotas/';

/** The same for the limits of roles. */
export const ROLE_RULES = 'kvorum/role-quotas/';

/** Members ignore further rules of either kind, because each one needs a watch. */
export const MAX_RULES = 1000;

/** Members ignore larger records of rules, so that reading all of them never takes long. */
export const MAX_RULE_BYTES = 2048;

export interface QuotaRule {
  /** Limit of the size of keys and values, without old versions; `Infinity`: no limit. */
  readonly maxBytes: number;
  /** Limit of keys that are put or deleted per second; `Infinity`: no limit. */
  readonly writesPerSecond: number;
}

/** The value of a rule's key. */
export function formatRule({ maxBytes, writesPerSecond }: QuotaRule): string {
  // JSON has no Infinity, so omit missing limits.
  return JSON.stringify({
    ...(Number.isFinite(maxBytes) && { bytes: maxBytes }),
    ...(Number.isFinite(writesPerSecond) && { writesPerSecond }),
  });
}

/** @throws Error with the reason if the text is not a valid rule */
export function parseRule(text: string): QuotaRule {
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null) throw new Error('it is not a JSON object');
  const limitOf = (name: string): number => {
    const limit: unknown = Reflect.get(value, name) ?? Number.POSITIVE_INFINITY;
    if (typeof limit === 'number' && limit >= 0) return limit;
    throw new Error(`"${name}" is not a number of 0 or more`);
  };
  return { maxBytes: limitOf('bytes'), writesPerSecond: limitOf('writesPerSecond') };
}
