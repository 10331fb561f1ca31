import { EtcdError } from '../base/errors.js';
import { Cluster, Maintenance } from '../proto/generated/etcdserverpb.js';
import { Inspect } from '../proto/generated/kvorumpb.js';
import type { ServiceState } from '../server/index.js';
import type { RpcMethod, StreamCall } from '../transport/index.js';
import { IGNORING_RECEIVER } from './learner-gate.js';
import { watched } from './rpc.js';

/** The methods that a member still answers while it is out of service. The web UI needs them to show the cluster. */
const OF_HEALTH: readonly string[] = [
  Inspect.methods.findings.path,
  Maintenance.methods.status.path,
  Cluster.methods.memberList.path,
];

/**
 * A member that is out of service ends all streams and refuses all calls, except those for its health. Clients of gRPC
 * have lost their connections by then, so this is for the web UI and the open streams of the JSON gateway.
 */
export function whileInService(methods: readonly RpcMethod[], service: ServiceState): RpcMethod[] {
  const calls = new Set<StreamCall>();
  const refusal = (): EtcdError => new EtcdError('Stopped', service.reason);
  service.onChange((phase) => {
    if (phase !== 'out') return;
    const open = [...calls];
    calls.clear();
    for (const call of open) call.end(refusal());
  });
  return methods.map((method) => {
    if (OF_HEALTH.includes(method.path)) return method;
    if (method.kind === 'unary') {
      return {
        ...method,
        handle(request, context, responder) {
          if (service.phase === 'out') responder.respond(refusal());
          else method.handle(request, context, responder);
        },
      };
    }
    return {
      ...method,
      open(call) {
        if (service.phase !== 'out') return watched(method.open(call), call, calls);
        call.end(refusal());
        return IGNORING_RECEIVER;
      },
    };
  });
}
