/** Sizes as etcd prints them. */

const SIZE_UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB', 'EB'];

/**
 * `25 kB`, `2.1 GB`: powers of 1000, one decimal below ten. As in etcdctl, -1, the quota of a member without one,
 * is 2^64 - 1: `18 EB`.
 */
export function formatBytes(sizeBytes: number): string {
  if (sizeBytes < 0) return formatBytes(sizeBytes + 2 ** 64);
  if (sizeBytes < 10) return `${sizeBytes} B`;
  const exponent = Math.min(Math.floor(Math.log10(sizeBytes) / 3), SIZE_UNITS.length - 1);
  const value = Math.floor((sizeBytes / 1000 ** exponent) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : roundHalfEven(value)} ${SIZE_UNITS[exponent]}`;
}

/** Rounds to one decimal place like Go. */
function roundHalfEven(value: number): number {
  const floor = Math.floor(value);
  if (value - floor !== 0.5) return Math.round(value);
  return floor % 2 === 0 ? floor : floor + 1;
}

/** The fields with which etcd logs the size of its store. */
export const storeSizeFields = (sizeBytes: number, inUseBytes: number) => ({
  'current-db-size-bytes': sizeBytes,
  'current-db-size': formatBytes(sizeBytes),
  'current-db-size-in-use-bytes': inUseBytes,
  'current-db-size-in-use': formatBytes(inUseBytes),
});
