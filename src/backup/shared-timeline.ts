import type { Clock } from '../base/clock.js';
import { listPieces } from './catalog.js';
import { DamageError, WrongKeyError } from './errors.js';
import { COMPARED_SEGMENTS, identifiesTimeline } from './known-pieces.js';
import { readSegment } from './segment.js';
import { type BackupSource, entryAt } from './source.js';
import type { BackupStorage } from './storage/storage.js';

export interface SharedTimelineDependencies {
  readonly storage: BackupStorage;
  readonly source: Pick<BackupSource, 'cluster' | 'position' | 'entries'>;
  readonly clock: Pick<Clock, 'setImmediate'>;
}

/**
 * The last of these timelines that shares a request with the member's log, even if they diverge
 * later.
 * @throws the storage's error: a timeline that cannot be read now may still be the member's
 */
export async function findSharedTimeline(
  timelines: readonly string[],
  dependencies: SharedTimelineDependencies,
): Promise<string | undefined> {
  if (timelines.length === 0) return undefined;
  const firstIndex = await findFirstIndex(dependencies.source);
  for (const timeline of timelines.toReversed()) {
    if (await sharesRequest(timeline, firstIndex, dependencies)) return timeline;
  }
  return undefined;
}

/** Where the member's log begins, including the part that is only on its disk. */
async function findFirstIndex(source: SharedTimelineDependencies['source']): Promise<number> {
  let [low, high] = [1, source.position.index + 1];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if ((await entryAt(source, middle)) === undefined) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Two logs that have the same request also have the same entries before it. So it is enough to
 * compare the first request that both have.
 */
async function sharesRequest(
  timeline: string,
  firstIndex: number,
  { storage, source, clock }: SharedTimelineDependencies,
): Promise<boolean> {
  let compared = 0;
  for await (const piece of listPieces(storage, clock, `${source.cluster}/${timeline}`)) {
    if (piece.kind === 'full' || piece.index < firstIndex) continue;
    if (piece.first > source.position.index || ++compared > COMPARED_SEGMENTS) break;
    const segment = await readSegment(storage, piece).catch((error: unknown) => {
      if (!(error instanceof DamageError || error instanceof WrongKeyError)) throw error;
    });
    const saved = segment?.entries.find(
      (entry) => entry.index >= firstIndex && identifiesTimeline(entry),
    );
    const own = saved && (await entryAt(source, saved.index));
    if (saved !== undefined && own !== undefined) {
      return own.term === saved.term && Buffer.compare(own.data, saved.data) === 0;
    }
  }
  return false;
}
