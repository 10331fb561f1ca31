import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readGroupMemory } from '../../src/base/cgroups.js';
import { hardLimitBytes } from '../../src/base/process-limits.js';

const groupOf = (own: string, files: Record<string, string | number>) =>
  readGroupMemory((path) => {
    const text = path === '/proc/self/cgroup' ? own : files[path.replace('/sys/fs/cgroup/', '')];
    return `${text ?? assert.fail('no such file')}\n`;
  });

test('the lowest limit of a group and its parents counts', () => {
  const files = {
    'a/b/memory.max': 'max',
    'a/memory.max': 512,
    'memory.max': 900,
    'a/memory.swap.max': 0,
  };
  assert.equal(hardLimitBytes(groupOf('0::/a/b', files)), 512);
  assert.equal(hardLimitBytes(groupOf('0::/', files)), 900);
  assert.equal(hardLimitBytes(groupOf('0::/a/b', { ...files, 'a/memory.high': 400 })), 400);
  assert.equal(groupOf('0::/a/b', files).swapLimitBytes, 0);
});

test('a reservation is no limit, although Node.js reports it', () => {
  const files = {
    'memory/a/memory.soft_limit_in_bytes': 128,
    'memory/a/memory.limit_in_bytes': 4096,
  };
  assert.equal(hardLimitBytes(groupOf('5:cpu:/b\n4:memory:/a\n0::/', files), 128), 4096);
});

test('a container of version 1 has its group at the top, and inherits from groups that it does not see', () => {
  const files = {
    'memory/memory.limit_in_bytes': '9223372036854771712',
    'memory/memory.stat': 'cache 1\nhierarchical_memory_limit 700',
  };
  assert.equal(hardLimitBytes(groupOf('4:cpu,memory:/pods/a', files)), 700);
});

test('without groups, what Node.js reports counts', () => {
  const none = readGroupMemory(() => assert.fail('no such file'));
  assert.deepEqual([hardLimitBytes(none, 300), hardLimitBytes(none)], [300, Infinity]);
});
