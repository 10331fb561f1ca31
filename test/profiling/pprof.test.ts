import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Profile } from 'pprof-format';
import { cpuToPprof, heapToPprof } from '../../src/profiling/pprof.js';

const frame = (functionName: string, url = '', lineNumber = 0) => ({
  functionName,
  url,
  lineNumber,
  scriptId: '1',
  columnNumber: 0,
});
const OWN_FILE = pathToFileURL('/opt/kvorum/dist/src/mvcc/store.js').href;

/** A line for each sample: its stack, the innermost function first, and its values. */
function linesOf(bytes: Uint8Array): string[] {
  const { stringTable, function: functions, location, sample, sampleType } = Profile.decode(bytes);
  const text = (index: unknown): string => stringTable.strings[Number(index)] ?? '';
  const nameAt = (id: unknown): string => {
    const [line] = location.find((one) => one.id === id)?.line ?? [];
    return text(functions.find((one) => one.id === line?.functionId)?.name);
  };
  const types = sampleType.map(({ type, unit }) => `${text(type)}/${text(unit)}`).join(' ');
  const samples = sample.map(({ locationId, value }) =>
    [...locationId.map(nameAt), ...value].join(' '),
  );
  return [types, ...samples];
}

test('a profile of the processor says what was on the stack for how long, idle time left out', () => {
  const nodes = [
    { id: 1, callFrame: frame('(root)'), children: [2, 3] },
    { id: 2, callFrame: frame('(idle)') },
    { id: 3, callFrame: frame('#commit', OWN_FILE), children: [4] },
    { id: 4, callFrame: frame('', OWN_FILE, 41) },
  ];
  const samples = [2, 3, 4, 4];
  const timeDeltas = [0, 1000, 1100, 900];
  const profile = { nodes, samples, timeDeltas, startTime: 0, endTime: 3000 };
  assert.deepEqual(linesOf(cpuToPprof(profile, 1.7e12)), [
    'samples/count cpu/nanoseconds',
    'mvcc/store.#commit 1 1100000',
    'mvcc/store.(anonymous:42) mvcc/store.#commit 2 900000',
  ]);
});

test('a profile of the heap says who made how many bytes', () => {
  const leaf = {
    id: 3,
    selfSize: 4096,
    children: [],
    callFrame: frame('slice', 'node:buffer'),
  };
  const caller = { id: 2, selfSize: 0, callFrame: frame('put', OWN_FILE), children: [leaf] };
  const head = { id: 1, selfSize: 0, callFrame: frame('(root)'), children: [caller] };
  assert.deepEqual(linesOf(heapToPprof({ head }, 'inuse_space', 1.7e12)), [
    'inuse_space/bytes',
    'node:buffer.slice mvcc/store.put 4096',
  ]);
});
