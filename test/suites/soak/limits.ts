/** What the manual promises, and so what the soak gives a member and demands of it. See "Memory and disk" in docs/operations.md. */

export const MIB = 1 << 20;

export const CONTAINER_BYTES = 256 * MIB;
/** The default of `--quota-memory-bytes`. */
export const INDEX_QUOTA_BYTES = (CONTAINER_BYTES - 160 * MIB) / 2;
export const OLD_VERSION_BYTES = 32;

export function indexBytesOf(key: string, hasLease: boolean): number {
  return 100 + 1.3 * key.length + (hasLease ? 80 + key.length : 0);
}

/** The load's own limit. It is twenty times the rate that the uptime is computed for. */
export const WRITE_BYTES_PER_SECOND = 6e6;
export const MAX_WALS = 2;

const REWRITE_BYTES = 64 * MIB;
/** LevelDB's logs and manifests, the metadata and the checkpoint of the index. */
const BOOKKEEPING_BYTES = 32 * MIB;
/** The part of that for the manifests and `LOG` files of both LevelDBs. */
export const MANIFESTS_AND_LOGS_BYTES = 8 * MIB;
const WAL_SEGMENT_BYTES = 64e6;
/** A new segment begins before the oldest one is deleted. */
const WAL_BYTES = (MAX_WALS + 1) * WAL_SEGMENT_BYTES;

/** What everything but the WAL may take at any moment, if the data in use never exceeds `liveBytes`. */
export const peakStoreBytes = (liveBytes: number): number =>
  1.5 * liveBytes + REWRITE_BYTES + BOOKKEEPING_BYTES;

export const volumeBytes = (liveBytes: number): number => peakStoreBytes(liveBytes) + WAL_BYTES;

/** What the tables of revisions shrink to after a compaction, and one memtable that may have followed. */
export const settledTableBytes = (inUseBytes: number): number => 1.3 * inUseBytes + (4 + 4) * MIB;

export const settledStoreBytes = (inUseBytes: number): number =>
  settledTableBytes(inUseBytes) + BOOKKEEPING_BYTES;

/** `SpaceReclaimer` counts 64 KiB for each table, however small. The rest is for the metadata, logs and `snap/`. */
export const settledFiles = (inUseBytes: number): number =>
  Math.ceil(settledTableBytes(inUseBytes) / (64 << 10)) + 100;

/** The members of `--cluster`. Each volume has space for the WAL, and for a received snapshot beside the store. */
export const clusterSizes = (liveBytes: number) =>
  [
    { memoryBytes: CONTAINER_BYTES, maxWals: MAX_WALS, spareBytes: 160 * MIB },
    { memoryBytes: 512 * MIB, maxWals: MAX_WALS, spareBytes: 96 * MIB },
    { memoryBytes: 2048 * MIB, maxWals: 5, spareBytes: 128 * MIB },
  ].map(({ spareBytes, ...sizes }) => ({
    ...sizes,
    volumeBytes: 2 * liveBytes + (sizes.maxWals + 1) * WAL_SEGMENT_BYTES + spareBytes,
  }));
