import type { MvccStore, Steps } from '../../src/mvcc/index.js';
import type { RangeRequest } from '../../src/proto/generated/etcdserverpb.js';
import type { RangeResult } from '../../src/server/index.js';
import { chooseRecords, rangeAtOnce } from '../../src/server/kv/range.js';

/** Reads a range as a member does, but brings all its records into memory. */
export function readRange(
  store: MvccStore,
  request: RangeRequest,
): RangeResult | Promise<RangeResult> {
  const revision = request.revision || store.revision;
  return (
    rangeAtOnce(store, request) ??
    store.inTurns(function* (slice): Steps<RangeResult> {
      const read = yield* chooseRecords(store, request, { revision }, slice);
      yield* store.loadRecords(read.records, slice);
      return read;
    }, revision)
  );
}
