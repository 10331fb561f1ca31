import { backgroundClock } from '../../base/clock.js';
import { prepareToFreeBuffers } from '../../base/free-buffer.js';
import { availableMemoryBytes } from '../../base/process-limits.js';
import { openAllocator, tuneAllocator } from './allocator.js';
import { MemoryGovernor } from './governor.js';
import { allocateAllYoung, Heap } from './heap.js';

/** Takes charge of the memory of the whole process, so only the daemon may call it. */
export function governMemory(): void {
  prepareToFreeBuffers();
  const allocator = openAllocator();
  if (allocator !== undefined) tuneAllocator(allocator, process.env);
  const userFlags = [...process.execArgv, process.env.NODE_OPTIONS].join(' ');
  allocateAllYoung(userFlags);
  const heap = new Heap(userFlags);
  new MemoryGovernor(availableMemoryBytes(), { clock: backgroundClock, heap, allocator }).start();
}
