import { KV, Lease, Maintenance, Watch } from '../proto/generated/etcdserverpb.js';
import { Health } from '../proto/generated/grpc_health_v1.js';
import { Inspect } from '../proto/generated/kvorumpb.js';
import type { Precedence, RpcMethod } from '../transport/index.js';

/**
 * Methods that still work when the send buffers are nearly full. A client cannot recover an expired lease or
 * a closed watch by retrying. Status requests work too, so that operators can examine the member.
 */
const FIRST: ReadonlySet<string> = new Set([
  ...[Watch, Lease, Health].flatMap(({ methods }) =>
    Object.values(methods).map(({ path }) => path),
  ),
  Maintenance.methods.status.path,
  Inspect.methods.findings.path,
]);

/** Methods that are refused first: their responses can be large, and they have changed nothing. */
const LAST: ReadonlySet<string> = new Set([
  KV.methods.range.path,
  KV.methods.rangeStream.path,
  Maintenance.methods.snapshot.path,
  ...Object.values(Inspect.methods).map(({ path }) => path),
]);

/**
 * Tells the transport which methods to serve first, and which to refuse first, when clients leave too much
 * output unread.
 */
export function withPrecedence(methods: readonly RpcMethod[]): RpcMethod[] {
  return methods.map((method) => {
    const precedence = precedenceOf(method.path);
    return precedence === undefined ? method : { ...method, precedence };
  });
}

function precedenceOf(path: string): Precedence | undefined {
  if (FIRST.has(path)) return 'first';
  return LAST.has(path) ? 'last' : undefined;
}
