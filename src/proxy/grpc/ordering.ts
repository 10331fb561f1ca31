import { GrpcCode, RpcError } from '../../base/errors.js';
import { KV, RangeResponse, TxnRequest, TxnResponse } from '../../proto/generated/etcdserverpb.js';
import type { RpcMethod } from '../../transport/index.js';
import { cancellableUnary, type Rewriting } from './relay.js';
import { callerHeaders, type Upstream } from './upstream.js';

/**
 * Range and Txn with revisions that never decrease (`--experimental-serializable-ordering`). A serializable
 * read may reach a lagging member; then another member is asked. A transaction that can write is never
 * repeated: its response is old only if the cluster was restored to an earlier state.
 */
export function orderedMethods(
  upstream: Pick<Upstream, 'unary' | 'endpoints'>,
  rewritings: ReadonlyMap<string, Rewriting>,
): RpcMethod[] {
  const { range, txn } = KV.methods;
  const decoders = [
    { ...range, revisionOf: (bytes: Buffer) => RangeResponse.decode(bytes).header?.revision ?? 0 },
    { ...txn, revisionOf: (bytes: Buffer) => TxnResponse.decode(bytes).header?.revision ?? 0 },
  ];
  let newest = 0;
  return decoders.map(({ path, revisionOf }) =>
    cancellableUnary(path, async (bytes, call, waiter) => {
      const rewriting = rewritings.get(path);
      const request = rewriting?.request?.(bytes) ?? bytes;
      const isRepeatable = path === range.path || readsOnly(TxnRequest.decode(request));
      const options = { isRepeatable, waiter, timeoutMs: call.timeoutMs };
      const atLeast = newest;
      for (let tried = 0; tried <= upstream.endpoints.length; tried++) {
        const answer = await upstream.unary(path, request, callerHeaders(call), options);
        const revision = revisionOf(answer);
        newest = Math.max(newest, revision);
        if (revision >= atLeast || !isRepeatable) return rewriting?.response?.(answer) ?? answer;
      }
      const text =
        'no cluster members have a revision higher than the previously received revision';
      throw new RpcError(GrpcCode.unavailable, `etcdclient: ${text}`);
    }),
  );
}

const readsOnly = ({ success, failure }: TxnRequest): boolean =>
  [...success, ...failure].every(({ requestRange }) => requestRange !== undefined);
