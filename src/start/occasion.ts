/**
 * The value of `--force-new-cluster-once`: `<name>@<term>.<index>.<checksum>`, a member and the end
 * of its log. Without a quorum the log stands still, and any leader adds to it. So the order is
 * spent as soon as the cluster works, in whatever way, and nothing has to remember it. The checksum
 * tells apart a cluster that was founded or restored later and has reached the same entry.
 */

import { crc32c } from '../base/crc32c.js';
import {
  confChangeOfEntry,
  type Entry,
  isConfChangeV2,
  type MemoryStorage,
} from '../raft/index.js';
import { FOUNDING_TERM } from '../recovery/directory/founding-log.js';
import type { ServerOptions } from '../server/options.js';
import type { WholeDirectory } from './facts.js';

/** Leaders begin with an entry without data; only so many are skipped. */
const SEARCHED_ENTRIES = 100;

export function occasionOf(name: string, storage: MemoryStorage, revision: number): string {
  const index = storage.lastIndex();
  return `${name}@${storage.term(index) ?? 0}.${index}${checksumAt(storage, index, revision)}`;
}

export function judgeOrder(
  { name, forceNewClusterOnce = '' }: Pick<ServerOptions, 'name' | 'forceNewClusterOnce'>,
  storage: MemoryStorage,
  revision: number,
): WholeDirectory['order'] {
  const [, member, term, digits, checksum] =
    /^(.*)@(\d+)\.(\d+)(\.\w+)?$/s.exec(forceNewClusterOnce) ?? [];
  if (member === undefined) return 'none';
  const index = Number(digits);
  if (member !== name || index === 0 || storage.term(index) !== Number(term)) return 'outdated';
  // A truncation since may have taken the entry away.
  const own = checksumAt(storage, index, revision);
  if (checksum !== undefined && own !== '' && own !== checksum) return 'outdated';
  for (let later = index + 1; later <= storage.lastIndex(); later++) {
    if (!isForcedChange(entryOf(storage, later))) return 'outdated';
  }
  return 'current';
}

/** Requests have ids with the time in them. Restored logs are all alike, but their stores are not. */
function checksumAt(storage: MemoryStorage, last: number, revision: number): string {
  if (storage.term(last) === FOUNDING_TERM) return `.${revision.toString(16)}`;
  const first = Math.max(storage.firstIndex(), last - SEARCHED_ENTRIES);
  for (let index = last; index >= first; index--) {
    const data = entryOf(storage, index)?.data;
    if (data !== undefined && data.length > 0) return `.${crc32c(data).toString(16)}`;
  }
  return '';
}

const entryOf = (storage: MemoryStorage, index: number): Entry | undefined =>
  storage.entries(index, index + 1, Number.MAX_SAFE_INTEGER)?.[0];

/** What an interrupted attempt has written: no request has asked for it. */
function isForcedChange(entry: Entry | undefined): boolean {
  const change = entry && confChangeOfEntry(entry);
  return change !== undefined && !isConfChangeV2(change) && change.id === 0n;
}
