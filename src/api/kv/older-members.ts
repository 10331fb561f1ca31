import { promisify } from 'node:util';
import type { TxnRequest } from '../../proto/generated/etcdserverpb.js';
import { checkRevision, type KvorumServer, supports } from '../../server/index.js';
import type { CallContext } from '../../transport/index.js';
import { checkTxn } from './permitted-read.js';

/**
 * Before 3.7, an etcd drops the ranges of a transaction whose client is on another member, and
 * checks fewer permissions. It would apply a transaction that the others refuse, so such a
 * transaction must not enter the log.
 *
 * Returns undefined if the transaction may be proposed at once. Otherwise this member catches up
 * first, since it may not know a new permission or revision yet; the promise rejects to refuse.
 */
export function checkForOlderMembers(
  server: KvorumServer,
  request: TxnRequest,
  context: CallContext,
): Promise<void> | undefined {
  const areRangesKept = supports(server.cluster.version, 'rangesOfTransactions');
  if (areRangesKept === true) return undefined;
  // Both branches: which one runs is decided only when the entry is applied.
  const ops = areRangesKept === false ? [...request.success, ...request.failure] : [];
  const ranges = ops.flatMap((op) => op.requestRange ?? []).filter((range) => range.revision > 0);
  if (ranges.length === 0 && isPermitted(server, request, context)) return undefined;
  return promisify(server.linearizableRead.bind(server))().then(() => {
    checkTxn(server, request, context);
    const { revision, compactedRevision } = server.store;
    for (const range of ranges) checkRevision(range, revision, compactedRevision);
  });
}

function isPermitted(server: KvorumServer, request: TxnRequest, context: CallContext): boolean {
  try {
    checkTxn(server, request, context);
    return true;
  } catch {
    return false;
  }
}
