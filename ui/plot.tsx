import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';

export interface Line {
  readonly name: string;
  /** One for each time; null where there is none. */
  readonly values: readonly (number | null)[];
}

export interface PlotProps {
  readonly title: string;
  /** Seconds since 1970. */
  readonly times: readonly number[];
  readonly lines: readonly Line[];
  readonly show: (value: number) => string;
}

const HEIGHT = 150;
const COLORS = ['--line-1', '--line-2', '--line-3'];
/** The time axis is at least this long. Left to itself, uPlot spreads a single time over years. */
const MIN_SPAN_SECONDS = 60;
/** Space for a label of the time axis. */
const LABEL_WIDTH = 75;

const clockText = (seconds: number): string => new Date(seconds * 1000).toTimeString().slice(0, 8);

/** From the first measurement, or from now while there is none. */
function timeRange({ data: [times] }: UPlot): UPlot.Range.MinMax {
  const start = times[0] ?? Date.now() / 1000;
  return [start, Math.max(times[times.length - 1] ?? start, start + MIN_SPAN_SECONDS)];
}

/** A plot of some lines over time; the newest values stand above it as text. */
export function Plot({ title, times, lines, show }: PlotProps) {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(undefined);
  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const create = (): void => {
      const data = plot.current?.data ?? dataOf(times, lines);
      plot.current?.destroy();
      plot.current = new UPlot(optionsFor(element, lines, show), data, element);
    };
    create();
    const dark = matchMedia('(prefers-color-scheme: dark)');
    dark.addEventListener('change', create);
    const watcher = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    watcher.observe(element);
    return () => {
      dark.removeEventListener('change', create);
      watcher.disconnect();
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(dataOf(times, lines)), [times, lines]);
  return (
    <figure class="plot panel">
      <figcaption>
        <h3>{title}</h3>
        {lines.map(({ name, values }, index) => {
          const last = values.at(-1) ?? undefined;
          return (
            <span key={name} class={`legend legend-${index + 1}`}>
              {name} <b>{last === undefined ? '–' : show(last)}</b>
            </span>
          );
        })}
      </figcaption>
      <div ref={place} />
    </figure>
  );
}

const dataOf = (times: readonly number[], lines: readonly Line[]): UPlot.AlignedData => [
  [...times],
  ...lines.map(({ values }) => [...values]),
];

function optionsFor(
  element: HTMLElement,
  lines: readonly Line[],
  show: (value: number) => string,
): UPlot.Options {
  const style = getComputedStyle(element);
  const color = (name: string): string => style.getPropertyValue(name);
  const axis = { stroke: color('--soft'), grid: { stroke: color('--line'), width: 1 } };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    padding: [10, LABEL_WIDTH / 3, 0, 0],
    scales: {
      x: { range: timeRange },
      y: { range: (_plot, _least, most) => [0, most > 0 ? most * 1.1 : 1] },
    },
    axes: [
      {
        ...axis,
        size: 32,
        space: LABEL_WIDTH,
        ticks: { show: false },
        values: (_plot, marks) => marks.map(clockText),
      },
      {
        ...axis,
        size: 64,
        ticks: { show: false },
        values: (_plot, marks) => marks.map(show),
      },
    ],
    series: [
      {},
      ...lines.map((_line, index) => ({
        stroke: color(COLORS[index] ?? '--text'),
        width: 1.5,
        // A single measurement makes no line.
        points: { show: ({ data: [times] }: UPlot) => times.length === 1 },
      })),
    ],
  };
}
