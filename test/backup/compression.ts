import type { Transform } from 'node:stream';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { Gunzip, Gzip } from 'node:zlib';

/** More turns than lie between the end of one compression and the beginning of the next. */
const QUIET_TURNS = 5;

/** The streams of this process that have got something to compress or decompress, and have not ended. */
const working = new Set<Transform>();

for (const { prototype } of [Gzip, Gunzip]) {
  const { _transform: transform } = prototype as Transform;
  prototype._transform = function (this: Transform, ...chunk: Parameters<typeof transform>): void {
    if (!working.has(this)) this.once('close', () => working.delete(this));
    working.add(this);
    transform.apply(this, chunk);
  };
}

/**
 * Resolves when nothing is compressed or decompressed any more. Other threads do that, in as much real time as the
 * machine needs: a manual clock that went on meanwhile would make the outcome of a test depend on the machine's load.
 */
export async function compressionEnded(): Promise<void> {
  for (let quietTurns = 0; quietTurns < QUIET_TURNS; quietTurns++) {
    while (working.size > 0) {
      quietTurns = 0;
      await sleep(1);
    }
    await nextTurn();
  }
}
