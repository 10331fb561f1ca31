import assert from 'node:assert/strict';
import test from 'node:test';
import { kvorumContender } from '../../bench/contenders.js';
import { readCommandLine } from '../../bench/loopback.js';
import type { MeasureName } from '../../bench/measures.js';
import { runOnce } from '../../bench/rows/run-row.js';
import { requireOpenssl } from '../support/certificates.js';

const WANTED: Record<string, MeasureName[]> = {
  'small-cluster': [
    'anonymousMegabytes',
    'cpuSecondsPer1000',
    'p50Us',
    'p99Us',
    'quietP99Us',
    'compactionP99Us',
  ],
  'large-cluster': [
    'streamSeconds',
    'snapshotSeconds',
    'wholeListPeakMegabytes',
    'wholeListAnonymousMegabytes',
    'coldListSeconds',
  ],
  'large-cluster-15000': ['smallPagesSeconds', 'largePagesSeconds'],
  'first-list': ['smallPagesSeconds'],
  'physical-compaction': ['compactionSeconds', 'periodP99Us', 'periodCpuSeconds'],
  'long-life': [
    'fillCpuSeconds',
    'periodCpuSeconds',
    'periodP99Us',
    'largestDiskMegabytes',
    'residentMegabytes',
    'anonymousMegabytes',
  ],
};
const options = readCommandLine(['--quick', ...Object.keys(WANTED)]);
const skip = process.platform !== 'linux' && 'the bench needs Linux';

for (const row of options.rows) {
  test(`a quick run of ${row.name} gives its measures`, { skip }, async (context) => {
    if (!requireOpenssl(context)) return;
    const measures = await runOnce(row, kvorumContender(), options);
    for (const name of WANTED[row.name] ?? []) assert.ok((measures[name] ?? 0) > 0, name);
  });
}
