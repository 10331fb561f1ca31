/** The effects of single requests of the KV service. */

import { EtcdError } from '../../../base/errors.js';
import { latin1Of } from '../../../base/latin1.js';
import { readRecordMeta } from '../../../mvcc/index.js';
import type {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
} from '../../../proto/generated/etcdserverpb.js';
import { answerDeleteRange, answerPut } from '../../kv/answer.js';
import type { ApplyResult } from '../../kv/results.js';
import { putCost } from '../../state/quota.js';
import type { ApplyContext, Change } from '../change.js';
import { commitWrites, deletion } from './writes.js';

/** The value and lease that a put writes: the requested ones, or the key's existing ones. */
interface PutContent {
  readonly value: Uint8Array;
  readonly lease: bigint;
}

/**
 * Determines what a put writes.
 * @throws EtcdError LeaseNotFound, or KeyNotFound if it should keep the value or lease of a missing key
 */
function putContent(
  { store, lessor }: Pick<ApplyContext, 'store' | 'lessor'>,
  request: PutRequest,
  key: string,
): PutContent {
  checkLease({ lessor }, request);
  if (!request.ignoreValue && !request.ignoreLease) return request;
  const [previous] = store.range({ start: key, end: '' }).records;
  if (previous === undefined) throw new EtcdError('KeyNotFound');
  const { lease, valueOffset, valueLength } = readRecordMeta(previous);
  return {
    value: request.ignoreValue
      ? previous.subarray(valueOffset, valueOffset + valueLength)
      : request.value,
    lease: request.ignoreLease ? lease : request.lease,
  };
}

/** @throws EtcdError LeaseNotFound */
export function checkLease({ lessor }: Pick<ApplyContext, 'lessor'>, { lease }: PutRequest): void {
  if (lease !== 0n && lessor.get(lease) === undefined) throw new EtcdError('LeaseNotFound');
}

/** @throws EtcdError LeaseNotFound, KeyNotFound */
export function decidePut(context: ApplyContext, request: PutRequest): Change {
  const exceedsQuota = !context.quota.hasSpaceFor(putCost(request));
  const key = latin1Of(request.key);
  return new PutChange(context, request, key, putContent(context, request, key), exceedsQuota);
}

class PutChange implements Change {
  readonly exceedsQuota: boolean;
  readonly #context: ApplyContext;
  readonly #request: PutRequest;
  readonly #key: string;
  readonly #content: PutContent;

  constructor(
    context: ApplyContext,
    request: PutRequest,
    key: string,
    content: PutContent,
    exceedsQuota: boolean,
  ) {
    this.#context = context;
    this.#request = request;
    this.#key = key;
    this.#content = content;
    this.exceedsQuota = exceedsQuota;
  }

  commit(): undefined {
    const transaction = this.#context.store.begin();
    transaction.put(this.#key, this.#content.value, this.#content.lease);
    transaction.commit();
  }

  answer(): ApplyResult | Promise<ApplyResult> {
    const { store } = this.#context;
    return answerPut(store, this.#request, store.revision - 1);
  }
}

export function decideDeleteRange(context: ApplyContext, request: DeleteRangeRequest): Change {
  const { store } = context;
  const before = store.revision;
  const write = deletion(latin1Of(request.key), latin1Of(request.rangeEnd));
  return {
    exceedsQuota: false,
    commit: () => commitWrites(context, [write]),
    answer: () => answerDeleteRange(store, request, write.trace.deleted, before),
  };
}

/** @throws CompactedError, FutureRevisionError */
export function decideCompaction(
  { store, backend }: ApplyContext,
  { revision, physical }: CompactionRequest,
): Change {
  store.checkCompaction(revision);
  let physicallyDone = Promise.resolve();
  return {
    exceedsQuota: false,
    commit() {
      // The client of a physical compaction gets its response when the removals are durable, as in
      // etcd. Their disk space is freed later.
      physicallyDone = store.compact(revision).then((outcome) => {
        if (outcome === 'finished') return physical ? backend.sync() : undefined;
        if (outcome === 'interrupted') throw new EtcdError('Stopped');
        throw new Error('the compaction failed and will be retried');
      });
      // Only the client that requested it waits for this promise, so a rejection when the member stops can be
      // ignored.
      physicallyDone.catch(() => {});
      return undefined;
    },
    answer: () => ({ kind: 'compaction', revision: store.revision, physicallyDone }),
  };
}
