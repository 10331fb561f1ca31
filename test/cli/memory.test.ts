import assert from 'node:assert/strict';
import { test } from 'node:test';
import { tuneAllocator } from '../../src/daemon/memory/allocator.js';
import { growthPercent, MemoryGovernor } from '../../src/daemon/memory/governor.js';
import { ManualClock } from '../support/manual-clock.js';

const MIB = 2 ** 20;

test('a small heap may become three times as large before it is collected, a large one twice', () => {
  const percents = [10, 28, 40, 56, 1000].map((size) => growthPercent(size * MIB));
  assert.deepEqual(percents, [200, 200, 140, 100, 100]);
});

/** A governor whose start is over, with a heap that only notes what it is told. */
function governed(availableBytes = 8192 * MIB) {
  const clock = new ManualClock();
  const sizes = { youngBytes: 4 * MIB, oldBytes: 15 * MIB, bufferBytes: 0, allocatedBytes: 0 };
  const actions: string[] = [];
  const heap = {
    mayYoungGrow: false,
    hasLargePools: false,
    allowLargePools(isAllowed: boolean): void {
      heap.hasLargePools = isAllowed;
    },
    collected: (): void => {},
    sizes: () => ({ ...sizes }),
    observe(collected: () => void): void {
      heap.collected = collected;
    },
    allowGrowth(mayYoungGrow: boolean): void {
      heap.mayYoungGrow = mayYoungGrow;
    },
    scavenges: 0,
    scavenge: () => void heap.scavenges++,
    collect: (shrinks: boolean) => void actions.push(shrinks ? 'shrink' : 'collect'),
  };
  let idleMs = 0;
  clock.idleMs = () => idleMs;
  const allocator = { malloc_trim: () => actions.push('trim') };
  new MemoryGovernor(availableBytes, { clock, heap, allocator }).start();
  const run = (seconds: number, { allocatedMib = 0, idleShare = 1 } = {}): string[] => {
    for (let second = 0; second < seconds; second++) {
      sizes.allocatedBytes += allocatedMib * MIB;
      idleMs += 1000 * idleShare;
      clock.advance(1000);
    }
    return actions.splice(0);
  };
  assert.deepEqual(run(10), ['shrink', 'trim']);
  return { sizes, heap, clock, run };
}

for (const load of [{ allocatedMib: 100 }, { idleShare: 0.01 }]) {
  test(`heavy load gets space, and a moderate one gives it back: ${JSON.stringify(load)}`, () => {
    const { heap, run } = governed();
    assert.deepEqual(run(200, load), []);
    assert.deepEqual([heap.mayYoungGrow, heap.hasLargePools], [true, true]);
    assert.deepEqual(run(10, { allocatedMib: 15, idleShare: 0.6 }), ['shrink', 'trim']);
    assert.deepEqual([heap.mayYoungGrow, heap.hasLargePools], [false, false]);
  });
}

test('a burst does not wait for the next check', () => {
  const { sizes, heap } = governed();
  sizes.allocatedBytes += 100 * MIB;
  heap.collected();
  assert.equal(heap.mayYoungGrow, true);
});

test('buffers that survive a collection are looked at again, but not for ever', () => {
  const { sizes, run } = governed();
  sizes.bufferBytes = 500 * MIB;
  assert.deepEqual(run(10), ['collect', 'trim', 'collect', 'trim']);
  run(25);
  assert.deepEqual(run(60), []);
  assert.deepEqual(run(120), ['collect', 'trim']);
});

test('under heavy load, every 16 MiB of new buffers are scavenged before V8 would collect all', () => {
  const { sizes, heap, clock, run } = governed();
  run(1, { allocatedMib: 100 });
  sizes.bufferBytes = 20 * MIB;
  heap.collected();
  assert.equal(heap.scavenges, 1);
  for (let step = 0; step < 10; step++) {
    for (const mib of [4, 12, 20]) {
      sizes.bufferBytes = mib * MIB;
      clock.advance(20);
    }
  }
  assert.equal(heap.scavenges, 11);
  // Buffers that live are not scavenged again, and the watch on them ends.
  run(10);
  sizes.bufferBytes = 100 * MIB;
  run(10);
  assert.equal(heap.scavenges, 11);
});

test('a small container limits the young generation and dead buffers under heavy load, too', () => {
  const { sizes, heap, run } = governed(256 * MIB);
  Object.assign(sizes, { youngBytes: 16 * MIB, bufferBytes: 30 * MIB });
  assert.deepEqual(run(10, { allocatedMib: 100 }), ['trim', 'collect']);
  assert.equal(heap.mayYoungGrow, false);
});

test("the user's settings of malloc win, each for itself", () => {
  const parametersWith = (environment: Record<string, string>): number[] => {
    const parameters: number[] = [];
    tuneAllocator({ mallopt: (parameter) => parameters.push(parameter) }, environment);
    return parameters;
  };
  assert.deepEqual(parametersWith({}), [-8, -3, -1]);
  assert.deepEqual(parametersWith({ MALLOC_ARENA_MAX: '4' }), [-3, -1]);
  assert.deepEqual(parametersWith({ GLIBC_TUNABLES: 'glibc.malloc.mmap_threshold=1' }), [-8, -1]);
});
