import assert from 'node:assert/strict';
import test from 'node:test';
import { readTransfers, summarizeQueue } from '../../bench/surroundings/queue-trace.js';

const BLOCK_BYTES = 4096;

/** A line of a disk that takes a millisecond for each block. */
function write(
  arrivalMs: number,
  startMs: number,
  first: number,
  count: number,
  zeros = 0,
): string {
  const times = [arrivalMs, startMs, startMs + count].map((ms) => ms * 1e6);
  const places = [first, count, zeros].map((blocks) => blocks * BLOCK_BYTES);
  return `W ${[...times, ...places].join(' ')}\n`;
}

function extent(timeMs: number, first: number, end: number, path: string): string {
  return `${timeMs * 1e6} ${first} ${end} /a disk/member/${path}\n`;
}

test('a block counts for the file that had it at the time of the write', () => {
  const extents = [
    extent(10, 0, 1, 'backend/000003.log'),
    extent(1010, 0, 1, 'backend/000004.ldb'),
    extent(2010, 0, 1, 'backend/000005.ldb'),
    extent(3010, 0, 2, 'wal/0-0.wal'),
  ].join('');
  const transfers = [
    write(0, 0, 0, 1),
    write(1000, 1000, 0, 1),
    write(2000, 2000, 0, 2),
    write(3000, 3000, 0, 2, 1),
  ].join('');
  const found = readTransfers({ transfers, extents }, 'Generated table #5@1: 9 keys');
  assert.deepEqual(
    found.map(({ bytes }) => [...bytes.keys()]),
    [
      ['LevelDB’s log'],
      ['new tables'],
      ['rewritten tables', 'journal and inodes'],
      ['WAL', 'zeros ahead'],
    ],
  );
});

test('the slowest write of the WAL waited for what was left of the transfers ahead of it', () => {
  const extents = extent(0, 0, 1, 'wal/0-0.wal') + extent(0, 10, 40, 'backend/000004.ldb');
  const transfers = [
    write(0, 0, 10, 30),
    write(20, 30, 50, 2),
    write(25, 32, 0, 1),
    write(1000, 1000, 0, 1),
  ].join('');
  const summary = summarizeQueue(readTransfers({ transfers, extents }, ''));
  assert.deepEqual(Object.fromEntries(summary.waitedMs), {
    'new tables': 5,
    'journal and inodes': 2,
  });
  assert.equal(summary.longestWalWaitMs, 7);
  assert.equal(summary.queueP99Ms, 20);
});
