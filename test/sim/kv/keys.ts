/** The keys of the client of the whole KV API. No other key comes after them, so it may delete ranges without an end. */
export const PREFIX = '~~/';

export const isOfKvClient = (key: string): boolean => key.startsWith(PREFIX);

/** Nobody grants it. */
export const MISSING_LEASE = 0x4b56_0000n;
