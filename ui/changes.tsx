import { diffLines } from 'diff';
import { useMemo } from 'preact/hooks';

/** Unchanged lines that stand around a change. */
const CONTEXT = 3;
/** Comparing takes longer the more two texts differ: it is given up after this many changes. */
const MAX_CHANGES = 20_000;

/** What is different between two texts, line by line. */
export function Changes({ before, after }: { readonly before: string; readonly after: string }) {
  const parts = useMemo(
    () => diffLines(before, after, { maxEditLength: MAX_CHANGES }),
    [before, after],
  );
  if (parts === undefined) return <p>The diff is too large to show.</p>;
  if (parts.every(({ added, removed }) => !added && !removed)) return <p>No differences.</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reached by keyboard
    <pre class="changes" tabIndex={0}>
      {parts.map(({ value, added, removed }, index) => {
        const lines = value.replace(/\n$/, '').split('\n');
        if (added) return <ins key={index}>{marked(lines, '+')}</ins>;
        if (removed) return <del key={index}>{marked(lines, '-')}</del>;
        return marked(around(lines, index === 0, index === parts.length - 1), ' ');
      })}
    </pre>
  );
}

const marked = (lines: readonly string[], mark: string): string =>
  lines.map((line) => `${mark} ${line}\n`).join('');

/** Of unchanged lines those next to a change. */
function around(lines: readonly string[], isFirst: boolean, isLast: boolean): readonly string[] {
  const head = isFirst ? 0 : CONTEXT;
  const tail = isLast ? 0 : CONTEXT;
  if (lines.length <= head + tail + 1) return lines;
  const left = lines.length - head - tail;
  return [
    ...lines.slice(0, head),
    `… ${left} unchanged lines`,
    ...lines.slice(lines.length - tail),
  ];
}
