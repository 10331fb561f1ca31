/** What scripts and dashboards rely on in a log and in /metrics, without the values of one run. */

/** `level: phrase`, with the format of each field. */
export type LogShapes = Record<string, Record<string, string>>;
/** Each family, with its type, labels and buckets. */
export type MetricShapes = Record<string, string>;

const FORMATS = {
  id: /^[0-9a-f]{12,16}$/,
  duration: /^([\d.]+(h|m|s|ms|µs|ns))+$/,
  size: /^[\d.]+ [kMG]?B$/,
  time: /^\d{4}-\d\d-\d\dT/,
};

function formatOf(value: unknown): string {
  if (typeof value !== 'string') return Array.isArray(value) ? 'list' : typeof value;
  return Object.entries(FORMATS).find(([, pattern]) => pattern.test(value))?.[0] ?? 'string';
}

/** Raft's lines have their values in the message. */
const phraseOf = (message: string): string =>
  message
    .replace(/ \(\/.*/, '')
    .replace(/\b[0-9a-f]{12,16}\b|\b\d+\b/g, '#')
    .replace(/([([])(#[ ,]?)*([)\]])/g, '$1#$3');

const sorted = <Value>(entries: Iterable<[string, Value]>): Record<string, Value> =>
  Object.fromEntries([...entries].sort(([a], [b]) => (a < b ? -1 : 1)));

export function logShapes(log: string): LogShapes {
  const shapes = new Map<string, Record<string, string>>();
  for (const line of log.match(/^\{.*\}$/gm) ?? []) {
    const { level, msg, ts: _ts, caller: _caller, ...fields } = JSON.parse(line);
    const key = `${level}: ${phraseOf(msg)}`;
    const formats = shapes.get(key) ?? {};
    for (const [name, value] of Object.entries(fields)) {
      // An id may be "0" in some lines.
      if ((formats[name] ?? 'string') === 'string') formats[name] = formatOf(value);
    }
    shapes.set(key, formats);
  }
  return sorted(shapes);
}

export function metricShapes(text: string): MetricShapes {
  const shapes = new Map<string, string>();
  for (const [, name = '', type] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    if (shapes.has(name)) continue;
    const samples = text.match(new RegExp(`^${name}(_bucket)?\\{.*`, 'gm'))?.join() ?? '';
    const labels = [...new Set(samples.match(/(?<=[{,])\w+(?==")/g))].sort();
    const buckets = [...new Set(samples.match(/(?<=[{,]le=")[^"]+/g))];
    shapes.set(name, `${type} {${labels.join()}} ${buckets.join(' ')}`.trim());
  }
  return sorted(shapes);
}
