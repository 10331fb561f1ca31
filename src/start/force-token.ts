/**
 * The force token is the value of `--force-new-cluster-once`: `<name>@<term>.<index>.<checksum>`.
 * It names a member and the end of its Raft log.
 *
 * Without a quorum the log does not grow, and any new leader appends to it. So the token stops
 * matching as soon as the cluster works again, and nothing has to record that it was used. The
 * checksum rules out a later cluster whose log has reached the same term and index.
 */

import { crc32c } from '../base/crc32c.js';
import {
  confChangeOfEntry,
  type Entry,
  isConfChangeV2,
  type MemoryStorage,
} from '../raft/index.js';
import { BOOTSTRAP_TERM } from '../recovery/directory/initial-wal.js';
import type { ServerOptions } from '../server/options.js';
import type { ForceRefusal, WholeDirectory } from './facts.js';

/**
 * A new leader appends an empty entry. The search for the last request skips at most this many
 * entries.
 */
const SEARCHED_ENTRIES = 100;

export function forceTokenOf(
  name: string,
  storage: MemoryStorage,
  revision: number,
  index = storage.lastIndex(),
): string {
  return `${name}@${storage.term(index) ?? 0}.${index}${checksumAt(storage, index, revision)}`;
}

/**
 * The token to print for the operator. If the present setting has it, that one has been refused for
 * good, so this is another spelling of it.
 */
export function unusedForceToken(
  { name, forceNewClusterOnce }: Pick<ServerOptions, 'name' | 'forceNewClusterOnce'>,
  storage: MemoryStorage,
  revision: number,
  index = storage.lastIndex(),
): string {
  const token = forceTokenOf(name, storage, revision, index);
  return token === forceNewClusterOnce ? `${name}@${storage.term(index) ?? 0}.${index}` : token;
}

/** The content of `layout.forceRefusedMark`. */
export const refusalMark = (refusal: ForceRefusal, options: ServerOptions): string =>
  JSON.stringify([refusal, options.forceNewCluster, options.forceNewClusterOnce ?? '']);

export function checkForceToken(
  { name, forceNewClusterOnce = '' }: Pick<ServerOptions, 'name' | 'forceNewClusterOnce'>,
  storage: MemoryStorage,
  revision: number,
): WholeDirectory['forceOnce'] {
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

/**
 * The checksum of the last request, which is unique because its id contains the time. A restored
 * log has no requests, so the store's revision is used instead.
 */
function checksumAt(storage: MemoryStorage, last: number, revision: number): string {
  if (storage.term(last) === BOOTSTRAP_TERM) return `.${revision.toString(16)}`;
  const first = Math.max(storage.firstIndex(), last - SEARCHED_ENTRIES);
  for (let index = last; index >= first; index--) {
    const data = entryOf(storage, index)?.data;
    if (data !== undefined && data.length > 0) return `.${crc32c(data).toString(16)}`;
  }
  return '';
}

const entryOf = (storage: MemoryStorage, index: number): Entry | undefined =>
  storage.entries(index, index + 1, Number.MAX_SAFE_INTEGER)?.[0];

/** Whether an interrupted forced start has written this entry. Such changes have no request id. */
function isForcedChange(entry: Entry | undefined): boolean {
  const change = entry && confChangeOfEntry(entry);
  return change !== undefined && !isConfChangeV2(change) && change.id === 0n;
}
