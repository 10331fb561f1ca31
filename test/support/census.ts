/**
 * Counts what a process can still reach. The size of its heap or its resident memory also depend on
 * the collector, the compiler and the allocator, and so on the machine; these counts do not.
 */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import v8 from 'node:v8';

export interface Census {
  /** Objects of any class, arrays and closures. */
  readonly objects: number;
  /** The lengths of all buffers together. */
  readonly bufferBytes: number;
}

/** Of this thread. */
export function takeCensus(): Census {
  // Each query collects all garbage first. The second waits until dead buffers are freed.
  v8.queryObjects(class None {});
  const objects = v8.queryObjects(Object, { format: 'count' });
  return { objects, bufferBytes: process.memoryUsage().arrayBuffers };
}

/** An abstract socket of Linux, which leaves no file. */
export const censusAddress = (pid: number | undefined): string => `\0kvorum-census-${pid}`;

/** Lets Node.js answer {@link censusOf}. */
export const CENSUS_FLAG = `--import=${new URL('./census-preload.js', import.meta.url)}`;

/** The environment of a member that can be counted, and that ends if it needs more than a small heap. */
export const COUNTED = { NODE_OPTIONS: `--max-old-space-size=96 ${CENSUS_FLAG}` };

/** Of a member that was started with {@link CENSUS_FLAG}. */
export async function censusOf({ pid }: { readonly pid: number | undefined }): Promise<Census> {
  return JSON.parse(await text(connect(censusAddress(pid))));
}
