import assert from 'node:assert/strict';
import test from 'node:test';
import { formatLocalTime, parseAge, parseTime, wantedTime } from '../../src/base/parse-time.js';
import { writtenText } from '../../src/base/written-time.js';
import { formatTimestamp } from '../../src/logging/log.js';

const UNIX_MS = Date.UTC(2026, 11, 7, 9, 30);

test('a time is read as logs and tools print it', () => {
  for (const text of [
    '2026-12-07T09:30:00Z',
    '2026-12-07t09:30z',
    ' "2026-12-07T09:30:00Z"\r',
    '2026-12-07 9:30 utc',
    '2026/12/07 09:30:00 UTC',
    '2026-12-07 10:30:00+01',
    '2026-12-07T15:00:00,000+05:30',
    '2026-12-06T24:00:00-09:30',
    '2026-12-07 10:30:00.000000001 +0100 CET m=+12.5',
    '2026-12-07 06:30:00 -0300 -03',
    'Mon 2026-12-07 09:30:00 UTC',
    'Mon, 07 Dec 2026 04:30:00 -0500',
    'Mon Dec  7 09:30:00 UTC 2026',
    'Mon Dec  7 12:30:00 PM +03 2026',
    'Mon 07 Dec 2026 12:30:00 AM -09',
    `@${UNIX_MS / 1000}`,
  ]) {
    assert.equal(parseTime(text), UNIX_MS, text);
  }
  assert.equal(parseTime(`@${UNIX_MS / 1000}.25`), UNIX_MS + 250);
});

test("a time of a member's log is read in any zone, and never rounded up", () => {
  for (const offsetMinutes of [0, 60, -210, 345]) {
    assert.equal(parseTime(formatTimestamp(UNIX_MS * 1000 + 1999, offsetMinutes)), UNIX_MS + 1);
  }
});

test('a time that does not exist, or has several meanings, is refused', () => {
  for (const text of [
    '',
    'yesterday',
    '2026-12-07',
    '09:30Z',
    '1796635800',
    '@1796635800000',
    '2026-12-07 09:30',
    '2026-12-07 09:30 CST',
    '2026-12-07 09:30 UTC +01',
    '07/12/2026 09:30Z',
    '31 Nov 2026 09:30 GMT',
    '2026-13-07T09:30Z',
    '2026-12-07T25:30Z',
    '2026-12-07 13:30 AM UTC',
    '2026-12-07T09:30+25:00',
  ]) {
    assert.equal(parseTime(text), undefined, text);
  }
});

test('the refusal says when only the zone is wrong', () => {
  assert.match(wantedTime('2026-12-07 09:30'), /end it with [+-]\d\d:\d\d for this machine's time/);
  assert.doesNotMatch(wantedTime('2026-02-30 09:30 UTC'), /end it with/);
});

test("for a zone's name, the refusal does not advise this machine's offset", () => {
  for (const text of [
    'Mon 2026-12-07 09:30:00 CET',
    '2026-12-07 9:30 cet',
    'Mon Dec  7 09:30:00 CET 2026',
  ]) {
    assert.match(wantedTime(text), /replace CET with its offset from UTC \(\+HH:MM or -HH:MM\)$/i);
  }
});

test('an age is read only with its unit and the word "ago"', () => {
  const ages = {
    '10m ago': 600,
    '"1h30m ago"': 5400,
    '2 days ago': 172_800,
    '1.5 hours ago': 5400,
    '1 min 5s ago': 65,
    '10 Minutes  Ago': 600,
    '2 hrs ago': 7200,
    'an hour ago': 3600,
    '1 week ago': 604_800,
    'a day, 1 hour and 30 mins ago': 91_800,
  };
  for (const [text, seconds] of Object.entries(ages))
    assert.equal(parseAge(text), seconds * 1000, text);
  for (const text of [
    '',
    'ago',
    '10m',
    '10 ago',
    '-10m ago',
    '1M ago',
    '1 month ago',
    '1 M ago',
    'a month ago',
    'hours ago',
    '1h and ago',
    '10ms ago',
    'x 1m ago',
  ]) {
    assert.equal(parseAge(text), undefined, text);
  }
});

test('a local time is printed with its zone, and read again', (t) => {
  for (const minutes of [0, -60, 210, -345]) {
    t.mock.method(Date.prototype, 'getTimezoneOffset', () => minutes);
    assert.equal(parseTime(formatLocalTime(UNIX_MS + 7)), UNIX_MS + 7);
  }
  assert.equal(formatLocalTime(UNIX_MS), '2026-12-07 15:15:00.000+05:45');
});

test('the time of a version lies well within its life, or --at refuses it', (t) => {
  t.mock.method(Date.prototype, 'getTimezoneOffset', () => 0);
  const written = (after: number, by: number) => ({
    writtenAfterUnixMs: UNIX_MS + after,
    writtenByUnixMs: UNIX_MS + by,
  });
  const shown = (next: ReturnType<typeof written> | undefined, nowMs = 9000) =>
    writtenText(written(0, 500), next, UNIX_MS + nowMs);
  assert.equal(parseTime(shown(undefined)), UNIX_MS + 700);
  assert.equal(parseTime(shown(undefined, 550)), UNIX_MS + 550);
  assert.equal(parseTime(shown(written(800, 802))), UNIX_MS + 650);
  assert.equal(shown(written(600, 602)), 'around 2026-12-07 09:30:00.550Z');
  const unclear = shown(written(0, 500));
  assert.equal(unclear, 'around 2026-12-07 09:30:00.499Z');
  assert.equal(parseTime(unclear), undefined);
  assert.match(wantedTime(unclear), /give its revision/);
});
