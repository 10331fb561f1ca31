import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Area, divide } from './treemap.js';
import { MAX_WORD_LENGTH } from './wrapped.js';

/** A prefix or key on the map. */
export interface Part {
  readonly name: string;
  readonly weight: number;
  /** The weight for people. */
  readonly amount: string;
  /** Undefined for the sum of those that are left out. */
  readonly link?: string;
  readonly parts?: readonly Part[] | undefined;
}

type Size = Pick<Area, 'width' | 'height'>;

/** As `.map a` in page.css has them. Its font is monospaced. */
const CHARACTER_PX = 7.3;
const LINE_PX = 15;
const PADDING_PX = 10;
/** A name in more lines is hard to read; the table has it, in the same colour. */
const MAX_NAME_LINES = 3;
/** A shorter beginning of a name says too little. */
const MIN_TRUNCATED_COLUMNS = 8;

/** The golden angle keeps the colours of neighbours apart. */
export const hueOf = (at: number) => ({ '--hue': String(Math.round(175 + at * 137.5) % 360) });

/** Two levels of prefixes, each with an area in proportion to its weight. */
export function PrefixMap({ parts }: { readonly parts: readonly Part[] }) {
  const map = useRef<HTMLDivElement>(null);
  const [size, setSize] = useState<Size>();
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setSize(entry?.contentRect));
    if (map.current !== null) observer.observe(map.current);
    return () => observer.disconnect();
  }, []);
  return (
    <div class="map" ref={map}>
      {size !== undefined && <Parts parts={parts} size={size} fromTop={0} />}
    </div>
  );
}

function Parts({
  parts,
  size,
  fromTop,
}: {
  readonly parts: readonly Part[];
  readonly size: Size;
  /** The space for the name of the prefix around them; 0 if there is none. */
  readonly fromTop: number;
}) {
  const { width } = size;
  const height = size.height - fromTop;
  const areas = divide(
    parts.map(({ weight }) => weight),
    width / height,
  );
  return (
    <>
      {parts.map((part, at) => {
        const area = areas[at];
        if (area === undefined) return null;
        const own = { width: area.width * width, height: area.height * height };
        const style = {
          left: `${area.left * width}px`,
          top: `${fromTop + area.top * height}px`,
          width: `${own.width}px`,
          height: `${own.height}px`,
          ...(fromTop === 0 && hueOf(at)),
        };
        return (
          <div key={part.link ?? ''} style={style} class={part.link === undefined ? 'rest' : ''}>
            <Tile part={part} size={own} />
          </div>
        );
      })}
    </>
  );
}

function Tile({ part, size }: { readonly part: Part; readonly size: Size }) {
  const title = `${part.name}: ${part.amount}`;
  const lines = labelOf(part, size);
  const labelPx = lines.length * LINE_PX + PADDING_PX;
  const hasCapacity = lines.length > 0 && size.height >= 2 * labelPx;
  return (
    <>
      {part.link === undefined ? (
        <span title={title}>{lines.join('\n')}</span>
      ) : (
        <a href={part.link} title={title} aria-label={title}>
          {lines.join('\n')}
        </a>
      )}
      {hasCapacity && part.parts !== undefined && (
        <Parts parts={part.parts} size={size} fromTop={labelPx} />
      )}
    </>
  );
}

/** The lines of a label; a name that does not fit is truncated, and a small tile has none. */
function labelOf({ name, amount }: Part, { width, height }: Size): string[] {
  const columns = Math.floor((width - PADDING_PX) / CHARACTER_PX);
  const rows = Math.floor((height - PADDING_PX) / LINE_PX);
  // Characters of East Asian scripts and emoji take two columns.
  const fits = (line: string): boolean =>
    line.replace(/[\u1100-\u{10ffff}]/gu, '..').length <= columns;
  const lines = [''];
  const words = name
    .split(/(?<=[./:_-])/)
    .flatMap((word) => (fits(word) || word.length <= MAX_WORD_LENGTH ? word : [...word]));
  for (const word of words) {
    const last = lines.pop() ?? '';
    lines.push(...(fits(last + word) ? [last + word] : [last, word]));
  }
  const choices =
    lines.length > MAX_NAME_LINES ? [] : [[`${name} ${amount}`], [...lines, amount], lines];
  const whole = choices.find((choice) => choice.length <= rows && choice.every(fits));
  if (whole !== undefined || rows < 1 || columns < MIN_TRUNCATED_COLUMNS) return whole ?? [];
  const beginning = [...name].slice(0, columns);
  while (!fits(`${beginning.join('')}…`)) beginning.pop();
  return [`${beginning.join('')}…`, amount].filter(fits).slice(0, rows);
}
