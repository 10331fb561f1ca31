/** A ratio with two significant digits, e.g. `×1.6`: a third would be noise. */
export function formatRatio(ratio: number | undefined): string {
  if (ratio === undefined || !Number.isFinite(ratio)) return '–';
  const rounded = Number(ratio.toPrecision(2));
  return `×${rounded < 10 ? rounded.toPrecision(2) : formatNumber(rounded)}`;
}

/** Three significant digits, or whole numbers with separators. */
export function formatNumber(value: number | undefined): string {
  if (value === undefined || !Number.isFinite(value)) return '–';
  if (value >= 100) return Math.round(value).toLocaleString('en-US');
  return value === 0 ? '0' : String(Number(value.toPrecision(3)));
}
