/** Counts from the index how much of each region on disk is dead. Nothing is stored for this, so a restart loses nothing. */

import { nextTurn } from '../../base/clock.js';
import { knob } from '../../base/knob.js';
import type { Scope } from '../../base/scope.js';
import type { SpaceRegion } from '../../storage/backend/index.js';
import { KeyEntry } from '../key-index/key-entry.js';
import type { KeySpace } from '../key-space.js';
import { codeOfRevisionKey, mainOfRevisionKey } from '../revision-key.js';
import { codeOf, sizeOf } from '../sized-code.js';

/** What a record takes in a table beside its value: its key, its checksum, a sequence number and three lengths. */
const RECORD_OVERHEAD_BYTES = 28;
/** Each snapshot ends a table, however small. Counting this much for each limits their number. */
export const TABLE_OVERHEAD_BYTES = 64 << 10;
const VERSIONS_PER_TURN = knob('dead-bytes.VERSIONS_PER_TURN', 16_384, [1, 5]);

export interface CountedRegion extends SpaceRegion {
  /** On disk, with the overhead of its tables. */
  readonly usedBytes: number;
  deadBytes: number;
}

/** A record's place in the order of the tables. */
interface Place {
  readonly main: number;
  readonly code: number;
}

/** All of it counts as dead, until {@link subtractLive}. */
export function uncounted(region: SpaceRegion): CountedRegion {
  const usedBytes = region.diskBytes + (region.tableCount - 1) * TABLE_OVERHEAD_BYTES;
  return { ...region, usedBytes, deadBytes: usedBytes };
}

/** Writes and compactions go on meanwhile, so the result is approximate. It ends early when the scope closes. */
export async function subtractLive(
  regions: readonly CountedRegion[],
  space: KeySpace,
  scope: Scope,
): Promise<void> {
  const last = regions.at(-1);
  if (last === undefined) return;
  // The place after the last region is that of the records that are not in tables yet.
  const end = last.lt.length > 1 ? placeOf(last.lt.subarray(1), 2) : { main: Infinity, code: 0 };
  const starts = [...regions.map(({ firstKey }) => placeOf(firstKey)), end];
  const { rows } = space.tree;
  let work = 0;
  for (let row = 0; row < rows.length; row++) {
    const entry = new KeyEntry(rows, row);
    for (let at = 0; at <= entry.olderCount; at++) {
      const main = entry.mainAt(at);
      const sized = entry.sizedAt(at);
      const region = main > 0 ? regions[lastStartNotAfter(starts, main, codeOf(sized))] : undefined;
      if (region !== undefined) region.deadBytes -= sizeOf(sized) + RECORD_OVERHEAD_BYTES;
      if (++work % VERSIONS_PER_TURN.value > 0) continue;
      await nextTurn(scope);
      if (scope.isClosed) return;
    }
  }
}

/** A table can begin with the border of an earlier region, which is not a whole key. */
function placeOf(key: Buffer, laterCodes = 0): Place {
  const whole = Buffer.alloc(17);
  key.copy(whole);
  return { main: mainOfRevisionKey(whole), code: codeOfRevisionKey(whole) + laterCodes };
}

/** The last of the ascending places that is not after this one; 0 if there is none. */
function lastStartNotAfter(starts: readonly Place[], main: number, code: number): number {
  let low = 0;
  for (let high = starts.length - 1; low < high;) {
    const middle = (low + high + 1) >>> 1;
    const start = starts[middle] as Place;
    if (start.main < main || (start.main === main && start.code <= code)) low = middle;
    else high = middle - 1;
  }
  return low;
}
