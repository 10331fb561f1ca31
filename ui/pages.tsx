import { countText } from './figures.js';

/** The way through a long list of which the place is known. */
export function Pages({
  start,
  size,
  count,
  go,
}: {
  readonly start: number;
  readonly size: number;
  readonly count: number;
  readonly go: (start: number) => void;
}) {
  if (count <= size) return null;
  const end = Math.min(start + size, count);
  return (
    <nav class="bar" aria-label="Pages">
      <button type="button" disabled={start === 0} onClick={() => go(Math.max(0, start - size))}>
        Previous
      </button>
      <span>
        {countText(start + 1)} to {countText(end)} of {countText(count)}
      </span>
      <button type="button" disabled={end === count} onClick={() => go(start + size)}>
        Next
      </button>
    </nav>
  );
}
