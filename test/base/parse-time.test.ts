import assert from 'node:assert/strict';
import test from 'node:test';
import { parseTime, wantedTime } from '../../src/base/parse-time.js';
import { formatTimestamp } from '../../src/logging/log.js';

const UNIX_MS = Date.UTC(2026, 11, 7, 9, 30);

test('a time is read as logs and tools print it', () => {
  for (const text of [
    ...['2026-12-07T09:30:00Z', '2026-12-07t09:30z', ' "2026-12-07T09:30:00Z"\r'],
    ...['2026-12-07 9:30 utc', '2026/12/07 09:30:00 UTC', '2026-12-07 10:30:00+01'],
    ...['2026-12-07T15:00:00,000+05:30', '2026-12-06T24:00:00-09:30'],
    ...['2026-12-07 10:30:00.000000001 +0100 CET m=+12.5', '2026-12-07 06:30:00 -0300 -03'],
    ...['Mon 2026-12-07 09:30:00 UTC', 'Mon, 07 Dec 2026 04:30:00 -0500'],
    ...['Mon Dec  7 09:30:00 UTC 2026', 'Mon Dec  7 12:30:00 PM +03 2026'],
    ...['Mon 07 Dec 2026 12:30:00 AM -09', `@${UNIX_MS / 1000}`],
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
    ...['', 'yesterday', '2026-12-07', '09:30Z', '1796635800', '@1796635800000'],
    ...['2026-12-07 09:30', '2026-12-07 09:30 CST', '2026-12-07 09:30 UTC +01'],
    ...['07/12/2026 09:30Z', '31 Nov 2026 09:30 GMT', '2026-13-07T09:30Z', '2026-12-07T25:30Z'],
    ...['2026-12-07 13:30 AM UTC', '2026-12-07T09:30+25:00'],
  ]) {
    assert.equal(parseTime(text), undefined, text);
  }
});

test('the refusal says when only the zone is wrong', () => {
  assert.match(wantedTime('2026-12-07 09:30'), /end it with [+-]\d\d:\d\d for this machine's time/);
  assert.match(wantedTime('Mon 2026-12-07 09:30:00 CET'), /end it with .*UTC/);
  assert.doesNotMatch(wantedTime('2026-02-30 09:30 UTC'), /end it with/);
});
