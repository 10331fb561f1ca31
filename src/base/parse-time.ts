import { unquoted } from './unquoted.js';

const MONTHS = 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'.split(' ');
const WEEKDAY = '(?:(?:MON|TUE|WED|THU|FRI|SAT|SUN),? )?';
const YEAR = String.raw`(?<year>\d{4})`;
const MONTH = `(?<month>${MONTHS.join('|')})`;
const DAY = String.raw`(?<day>\d\d?)`;
const CLOCK = String.raw`(?<hour>\d\d?)(?<rest>:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: (?<half>[AP]M))?`;
/** Other names are ambiguous: CST is in China, Cuba and Chicago. */
const ZONE = String.raw`(?:Z|UTC|GMT|(?<zoneHours>[+-]\d\d)(?::?(?<zoneMinutes>\d\d))?)`;
/** After an offset, Go prints the zone's name and its monotonic clock. */
const GO_END = String.raw`(?:(?<=\d{4}) (?:[A-Z]{3,5}|[+-]\d+)(?: M=[+-][\d.]+)?)?`;

const FORMS = [
  // RFC 3339, the logs of etcd and kvorum, journalctl, Go
  String.raw`${YEAR}[-/](?<month>\d\d)[-/]${DAY}[T ]${CLOCK} ?${ZONE}${GO_END}`,
  // RFC 5322, `kubectl describe`
  `${DAY} ${MONTH} ${YEAR} ${CLOCK} ${ZONE}`,
  // date(1)
  `${MONTH} ${DAY} ${CLOCK} ${ZONE} ${YEAR}`,
].map((form) => new RegExp(`^${WEEKDAY}${form}$`));

/**
 * Milliseconds since 1970 of a time as people type it or paste it from a log; undefined if there is
 * none. It must name its zone: a guess could restore the state of another hour.
 */
export function parseTime(given: string): number | undefined {
  const text = unquoted(given).toUpperCase().replaceAll(/\s+/g, ' ');
  // Without the `@` of date(1), a number could be a revision.
  const [, seconds, fraction = ''] = /^@(\d{1,10})(?:\.(\d{1,3})\d*)?$/.exec(text) ?? [];
  if (seconds !== undefined) return Number(seconds + fraction.padEnd(3, '0'));
  const parts = FORMS.map((form) => form.exec(text)?.groups).find(Boolean);
  if (parts === undefined) return undefined;
  const { year, month = '', day = '', hour = '', rest = '', half } = parts;
  const { zoneHours = '+00', zoneMinutes = '00' } = parts;
  if (half !== undefined && Number(hour) > 12) return undefined;
  const hours = half === undefined ? hour : (Number(hour) % 12) + (half === 'PM' ? 12 : 0);
  const date = `${year}-${twoDigits(MONTHS.indexOf(month) + 1 || month)}-${twoDigits(day)}`;
  const clock = twoDigits(hours) + rest.replace(',', '.');
  const unixMs = Date.parse(`${date}T${clock}${zoneHours}:${zoneMinutes}`);
  // JavaScript reads February 30 as March 2.
  return !Number.isNaN(unixMs) && new Date(date).getUTCDate() === Number(day) ? unixMs : undefined;
}

const twoDigits = (number: number | string): string => String(number).padStart(2, '0');

const UNIT_MS: Readonly<Record<string, number>> = {
  s: 1e3,
  m: 60e3,
  h: 3600e3,
  d: 86_400e3,
  w: 604_800e3,
};
const COUNT = String.raw`(\d{1,6}(?:\.\d+)?) ?|(?:an?|one) `;
const UNIT = 'sec(?:ond)?s?|min(?:ute)?s?|h(?:ou)?rs?|days?|w(?:ee)?ks?|[smhdw]';
const AMOUNT = new RegExp(`(?:${COUNT})(${UNIT}),? ?(?:and (?!ago))?`, 'gy');

/** How many milliseconds ago `10m ago`, `1h30m ago` or `2 days ago` is; undefined for other texts. */
export function parseAge(given: string): number | undefined {
  // A capital M often means months.
  if (/\d\s*M(?![A-Za-z])/.test(given)) return undefined;
  const text = unquoted(given).toLowerCase().replaceAll(/\s+/g, ' ');
  let [ageMs, end] = [0, 0];
  for (const [part, count = '1', unit = ''] of text.matchAll(AMOUNT)) {
    ageMs += Number(count) * (UNIT_MS[unit.charAt(0)] as number);
    end += part.length;
  }
  return end > 0 && text.slice(end) === 'ago' ? Math.ceil(ageMs) : undefined;
}

/** For a text that {@link parseTime} refuses: the end of a sentence like "--at takes …". */
export function wantedTime(text: string, examples = '2026-12-17T09:30:00Z'): string {
  return `a time like ${examples}, not ${JSON.stringify(text)}${zoneAdvice(unquoted(text))}`;
}

function zoneAdvice(text: string): string {
  if (/^(?:around|before)\b/.test(text))
    return ': no time identifies that version, so give its revision';
  const asUtc = parseTime(`${text} UTC`);
  if (asUtc !== undefined)
    return `: end it with ${localOffset(asUtc)} for this machine's time, or with another offset or UTC`;
  // The time was copied from elsewhere, so this machine's offset says nothing about it.
  const name = text.match(/[a-z]{2,5}/gi)?.findLast((word) => parseTime(text.replace(word, 'UTC')));
  return name === undefined
    ? ''
    : `: zones share their names, so replace ${name} with its offset from UTC (+HH:MM or -HH:MM)`;
}

/** `2026-12-17 10:30:00.123+01:00`, in this machine's zone. {@link parseTime} reads it. */
export function formatLocalTime(unixMs: number): string {
  const minutes = -Math.round(new Date(unixMs).getTimezoneOffset());
  const local = new Date(unixMs + minutes * 60_000).toISOString().replace('T', ' ');
  return minutes === 0 ? local : local.replace('Z', offsetText(minutes));
}

/** The offset that this machine had when its clock showed what is `asUtc` in UTC. */
function localOffset(asUtc: number): string {
  return offsetText(-new Date(new Date(asUtc).toISOString().slice(0, -1)).getTimezoneOffset());
}

function offsetText(minutes: number): string {
  const size = Math.abs(minutes);
  return `${minutes < 0 ? '-' : '+'}${twoDigits(Math.floor(size / 60))}:${twoDigits(size % 60)}`;
}
