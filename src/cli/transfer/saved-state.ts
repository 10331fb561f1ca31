/** Reads the temporary store that was made of a backup or a snapshot. */
import { KeyValue } from '../../proto/generated/mvccpb.js';
import type { Replay } from '../../recovery/backup/index.js';
import type { KeyRange } from '../etcdctl/ranges.js';
import type { State } from './state.js';
import type { RevisionFinder } from './unclear-time.js';

const PART_BYTES = 1024 * 1024;

/** @throws Error if the store lacks the revision */
export function savedState(replay: Replay, revision: number): State {
  const oldest = Math.max(replay.compactedRevision, 1);
  if (revision < oldest || revision > replay.revision) {
    throw new Error(`the snapshot has only the revisions ${oldest} to ${replay.revision}`);
  }
  const optionsOf = ({ key, rangeEnd }: KeyRange) => ({
    ...{ start: key.toString('latin1'), end: rangeEnd.toString('latin1'), revision },
  });
  // Records are views of the store's memory.
  const decode = (record: Buffer): KeyValue => KeyValue.decode(Buffer.copyBytesFrom(record));
  return {
    revision,
    async probe(range) {
      const { records, count } = replay.keys.range({
        ...optionsOf(range),
        limit: 1,
        keysOnly: true,
      });
      return { first: records.map(decode)[0]?.key, count };
    },
    async *read(range, keysOnly) {
      const reader = replay.keys.openRangeReader({ ...optionsOf(range), keysOnly });
      for (;;) {
        const { records, end } = await reader.next(PART_BYTES);
        yield Array.from(records, decode);
        if (end !== undefined) return;
      }
    },
  };
}

export const savedRevisions =
  (replay: Replay): RevisionFinder =>
  async ({ key, rangeEnd, limit, afterRevision: after, beforeRevision: before }) => {
    const range = { start: key.toString('latin1'), end: rangeEnd.toString('latin1') };
    const options = { ...range, limit, after, before };
    const found = await replay.keys.inspector.revisions(options, { isGone: false });
    const revisions = found.revisions.map((one) => ({
      ...one,
      firstKey: Buffer.from(one.firstKey, 'latin1'),
    }));
    return { revisions, more: found.more };
  };
