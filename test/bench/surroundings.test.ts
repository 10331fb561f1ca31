import assert from 'node:assert/strict';
import test from 'node:test';
import { formatRatio } from '../../bench/format.js';
import { closedLoad, openLoad } from '../../bench/surroundings/calls.js';
import { readCommandLine } from '../../bench/surroundings/command-line.js';
import {
  type Column,
  type DistantReport,
  renderReport,
  renderSummary,
} from '../../bench/surroundings/report.js';
import { describeMissing } from '../../bench/surroundings/requirements.js';

function column(cpuPerWriteMs: number, mediansMs: number[]): Column {
  return { rounds: mediansMs.map((p50Ms) => ({ p50Ms, cpuPerWriteMs })) };
}

const ROW = {
  name: 'put',
  title: 'Put',
  limitMs: 3.4,
  columns: [
    column(1, [10, 10, 20, 40, 40]),
    column(2, [10, 10, 10, 10, 10]),
    column(1.26, [5, 5, 19, 20, 20]),
  ],
};
const REPORT: DistantReport = {
  startedAt: '',
  quick: false,
  machine: { cores: 2, cpu: '', memoryGigabytes: 1, kernel: '', disk: '', commit: '', node: '' },
  hasEtcd: true,
  titles: ['etcd', 'old', 'kvorum'],
  kvorumFlags: [],
  rounds: 5,
  secondsPerRound: 1,
  checks: [{ title: 'ping', wanted: 2, measured: 2.18 }],
  rows: [ROW],
};

test('a ratio has two digits', () => {
  const texts = [0.0408, 0.5, 0.996, 1.04, 15.2, 123, undefined].map((ratio) => formatRatio(ratio));
  assert.equal(texts.join(' '), '×0.041 ×0.50 ×1.0 ×1.0 ×15 ×120 –');
});

test('the report has the checks, the limit, and the medians of the rounds’ own ratios', () => {
  assert.deepEqual(renderReport(REPORT).split('\n').slice(-6), [
    '| ping | 2 | 2.18 |',
    '',
    '| row | measure | limit | etcd | old | kvorum | old ÷ etcd | kvorum ÷ etcd | kvorum ÷ old |',
    '|---|---|---:|---:|---:|---:|---:|---:|---:|',
    '| Put | p50, ms | 3.4 | 20 | 10 | 19 | ×0.50 | ×0.50 | ×1.9 |',
    '|  | CPU time per write, ms |  | 1 | 2 | 1.26 | ×2.0 | ×1.3 | ×0.63 |',
  ]);
});

test('the README says that the surroundings are imitated, and marks what is worse than etcd', () => {
  const summary = renderSummary(REPORT);
  assert.match(summary, /imitated/);
  assert.equal(summary.split('\n').at(-1), '| Put | 3.4 | 20 | 19 | ×0.50 |  | **×1.3** |');
});

test('the README refuses a run that is short, has failed or lacks etcd', () => {
  const failed = { ...ROW, columns: [{ rounds: [], failure: 'it broke' }] };
  assert.throws(() => renderSummary({ ...REPORT, rounds: 4 }), /at least 5 rounds/);
  assert.throws(() => renderSummary({ ...REPORT, quick: true }), /only full runs/);
  assert.throws(() => renderSummary({ ...REPORT, hasEtcd: false }), /with etcd/);
  assert.throws(() => renderSummary({ ...REPORT, rows: [failed] }), /failure/);
});

test('rows are chosen by a part of their names, and each has its limit', () => {
  const latencies = { roundTripMs: 30, durableWriteMs: 1 };
  const { rows } = readCommandLine(['failover', 'slow', 'plane-30ms']);
  assert.deepEqual(
    rows.map(({ name, load }) => `${name} ${load.limitMs(latencies)}`),
    ['plane-30ms 31', 'reads-slow-follower 30', 'reads-slow-leader 30', 'failover-30ms 62'],
  );
  assert.throws(() => readCommandLine(['moon']), /there is no row moon/);
});

test('all that is missing is named at once', () => {
  const needs = ['root', 'cc', 'fio'].map((title) => ({ title, isMet: () => title === 'cc' }));
  assert.equal(describeMissing(needs), 'imitated surroundings need root, fio');
});

test('an open load makes all its calls, and a failed call fails a load', async () => {
  assert.equal((await openLoad(2000, 10, async () => {})).count, 20);
  const fail = (): Promise<never> => Promise.reject(new Error('it broke'));
  await assert.rejects(openLoad(2000, 10, fail), /it broke/);
  await assert.rejects(closedLoad(2, 10, fail), /it broke/);
});
