/**
 * The responses of the service `kvorumpb.Inspect` in the gateway's JSON: zeros are omitted, bytes
 * are base64.
 */
import { read } from './gateway.js';
import type { Key } from './keys.js';

export interface FolderUsage {
  readonly name?: string;
  readonly is_key?: boolean;
  readonly keys?: string;
  readonly live_bytes?: string;
  readonly old_versions?: string;
  readonly old_bytes?: string;
  readonly writes?: string;
}

export interface UsageAnswer {
  readonly prefix?: string;
  readonly folders?: readonly FolderUsage[];
  readonly total?: FolderUsage;
  readonly rest?: FolderUsage;
  readonly rest_folders?: string;
  readonly writes_window_ms?: string;
  readonly restricted?: boolean;
}

export interface KeySummary {
  readonly key: string;
  readonly mod_revision?: string;
  readonly version?: string;
  readonly value_bytes?: string;
}

export interface BrowseAnswer {
  readonly prefix?: string;
  readonly entries?: readonly {
    readonly folder?: string;
    readonly keys?: string;
    readonly key?: KeySummary;
  }[];
  readonly next?: string;
  readonly keys?: string;
  readonly restricted?: boolean;
}

export interface SearchAnswer {
  readonly keys?: readonly KeySummary[];
  readonly next?: string;
  readonly restricted?: boolean;
}

export interface KeyVersion {
  readonly revision: string;
  readonly deleted?: boolean;
  readonly version?: string;
  readonly value?: string;
  readonly value_bytes?: string;
  readonly written_after_unix_ms?: string;
  readonly written_by_unix_ms?: string;
}

export interface HistoryAnswer {
  readonly versions?: readonly KeyVersion[];
  readonly more?: boolean;
  readonly compact_revision?: string;
  readonly complete?: boolean;
  readonly missing_versions?: string;
}

/** Prefixes end with this. */
export const DELIMITER = '/';

export type Order = 'BYTES' | 'WRITES' | 'KEYS' | 'OLD_VERSIONS';

export const usage = (prefix: Key, order: Order, signal: AbortSignal): Promise<UsageAnswer> =>
  read('kvorum/usage', { prefix: btoa(prefix), order, limit: 60, descend: true }, signal);

export const browse = (prefix: Key, from: string, signal: AbortSignal): Promise<BrowseAnswer> =>
  read('kvorum/browse', { prefix: btoa(prefix), from, limit: 100, descend: prefix === '' }, signal);

export const history = (key: Key, before: string, signal: AbortSignal): Promise<HistoryAnswer> =>
  read('kvorum/history', { key: btoa(key), before_revision: before, limit: 50 }, signal);

/** Repeats the call until it finds something: one response covers some hundred thousand keys. */
export async function search(
  prefix: Key,
  text: Key,
  from: string,
  signal: AbortSignal,
): Promise<SearchAnswer> {
  for (let next = from; ;) {
    const request = { prefix: btoa(prefix), text: btoa(text), ignore_case: true, from: next };
    const answer = await read<SearchAnswer>('kvorum/search', { ...request, limit: 100 }, signal);
    if ((answer.keys ?? []).length > 0 || answer.next === undefined) return answer;
    next = answer.next;
  }
}

/** The parent prefix of a key or prefix. */
export function parentOf(name: Key): Key {
  const end = name.endsWith(DELIMITER) ? name.length - 1 : name.length;
  return name.slice(0, name.lastIndexOf(DELIMITER, end - 1) + 1);
}
