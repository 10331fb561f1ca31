import { createRequire } from 'node:module';
import type { Environment } from '../../config/index.js';

/** The functions of glibc's malloc, which holds all buffers and LevelDB's memory. */
export interface Allocator {
  mallopt(parameter: number, value: number): number;
  /** Returns free pages to the system, also those between blocks in use. */
  malloc_trim(keptBytes: bigint): number;
}

const SIGNATURES = {
  mallopt: { arguments: ['i32', 'i32'], return: 'i32' },
  malloc_trim: { arguments: ['u64'], return: 'i32' },
};

interface Ffi {
  dlopen(path: null, signatures: typeof SIGNATURES): { functions: Allocator };
}

/** See mallopt(3). Left alone, the thresholds rise up to 32 and 64 MiB, and each thread keeps as much for itself. */
const SETTINGS = [
  { name: 'arena_max', parameter: -8, value: 1 },
  // Above the pieces of 1 or 2 MiB in which data moves: a mapped block costs a fault for each page.
  { name: 'mmap_threshold', parameter: -3, value: 4 << 20 },
  { name: 'trim_threshold', parameter: -1, value: 8 << 20 },
];

/** Applies the settings that the environment does not have. */
export function tuneAllocator(
  allocator: Pick<Allocator, 'mallopt'>,
  environment: Environment,
): void {
  const chosen = [...Object.keys(environment), environment.GLIBC_TUNABLES].join();
  for (const { name, parameter, value } of SETTINGS) {
    if (!new RegExp(`malloc[._]${name}`, 'i').test(chosen)) allocator.mallopt(parameter, value);
  }
}

/** Undefined without glibc, and where `node:ffi` is missing, switched off or not permitted. */
export function openAllocator(): Allocator | undefined {
  const { emitWarning } = process;
  // The module calls itself experimental, which is nothing that an operator can act on.
  process.emitWarning = () => {};
  try {
    const ffi: Ffi = createRequire(import.meta.url)('node:ffi');
    const { functions } = ffi.dlopen(null, SIGNATURES);
    // If a later Node.js takes other arguments, it shall throw here.
    functions.malloc_trim(0n);
    return functions;
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
