export const UNIT_BYTES: Readonly<Record<string, number>> = {
  '': 1,
  k: 1e3,
  m: 1e6,
  g: 1e9,
  t: 1e12,
  ki: 2 ** 10,
  mi: 2 ** 20,
  gi: 2 ** 30,
  ti: 2 ** 40,
};

/** For error messages. */
export const SIZE_EXAMPLES = 'A size is a number of bytes, or has a unit: 500M, 8G, 8Gi.';

/**
 * The bytes of a size with a unit, such as `20M`, `1.5GB` or `2Gi`; undefined for any other text.
 * As in Kubernetes, `G` is 10^9 and `Gi` is 2^30.
 */
export function parseSizeWithUnit(text: string): number | undefined {
  const [, digits, unit = '', b] = /^(\d+(?:\.\d+)?) ?([kmgt]i?)?(b)?$/i.exec(text) ?? [];
  const factor = UNIT_BYTES[unit.toLowerCase()];
  if (digits === undefined || factor === undefined || (unit === '' && b === undefined)) return;
  const sizeBytes = Math.round(Number(digits) * factor);
  // For many flags 0 means "the default", so a fraction of a byte must not be rounded to 0.
  const isLost = sizeBytes === 0 && Number(digits) > 0;
  return Number.isSafeInteger(sizeBytes) && !isLost ? sizeBytes : undefined;
}
