import { backgroundClock } from '../../base/clock.js';
import { prepareToFreeBuffers } from '../../base/free-buffer.js';
import { availableMemoryBytes } from '../../base/process-limits.js';
import { openAllocator, tuneAllocator } from './allocator.js';
import { MemoryGovernor } from './governor.js';
import { Heap } from './heap.js';

/** Takes charge of the memory of the whole process, so only the daemon may call it. */
export function governMemory(): void {
  prepareToFreeBuffers();
  const allocator = openAllocator();
  if (allocator !== undefined) tuneAllocator(allocator, process.env);
  const heap = new Heap([...process.execArgv, process.env.NODE_OPTIONS].join(' '));
  new MemoryGovernor(availableMemoryBytes(), { clock: backgroundClock, heap, allocator }).start();
}
