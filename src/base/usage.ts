/** What a key or a prefix takes. The server counts it in its index, and `kvorum usage` also by reading an etcd. */
export interface Usage {
  keys: number;
  liveBytes: number;
  /** Versions that a compaction would remove, including deletions. */
  oldVersions: number;
  oldBytes: number;
  writes: number;
  newestRevision: number;
}

export function emptyUsage<Name>(
  name: Name,
  isKey: boolean,
): Usage & { name: Name; isKey: boolean } {
  // Fields are listed one by one: with spread syntax it takes 5 µs, and there can be a prefix for each key.
  return {
    name,
    isKey,
    keys: 0,
    liveBytes: 0,
    oldVersions: 0,
    oldBytes: 0,
    writes: 0,
    newestRevision: 0,
  };
}

export function addUsage(sum: Usage, usage: Usage): void {
  sum.keys += usage.keys;
  sum.liveBytes += usage.liveBytes;
  sum.oldVersions += usage.oldVersions;
  sum.oldBytes += usage.oldBytes;
  sum.writes += usage.writes;
  sum.newestRevision = Math.max(sum.newestRevision, usage.newestRevision);
}
