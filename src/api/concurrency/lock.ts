import {
  Lock,
  LockRequest,
  LockResponse,
  UnlockRequest,
  UnlockResponse,
} from '../../proto/generated/v3lockpb.js';
import type { KvorumServer } from '../../server/index.js';
import type { RpcMethod } from '../../transport/index.js';
import type { ResponseHeaders } from '../response-header.js';
import { CallerRequests } from './caller-requests.js';
import { asyncUnary, cancellableUnary } from './cancellable-call.js';
import type { Candidates } from './candidates.js';

const NO_VALUE = Buffer.alloc(0);

/** The Lock service. A lock is held as long as its holder's key exists. */
export function lockMethods(
  server: KvorumServer,
  candidates: Candidates,
  headers: ResponseHeaders,
): RpcMethod[] {
  const { lock, unlock } = Lock.methods;
  return [
    cancellableUnary(lock.path, async (bytes, caller) => {
      const request = { ...LockRequest.decode(bytes), value: NO_VALUE };
      const { candidate, revision } = await candidates.compete(request, caller);
      return LockResponse.encode({ header: headers.message(revision), key: candidate.key });
    }),
    asyncUnary(unlock.path, async (bytes, call, responder) => {
      const { key } = UnlockRequest.decode(bytes);
      const revision = await new CallerRequests(server, call, responder).delete(key);
      return UnlockResponse.encode({ header: headers.message(revision) });
    }),
  ];
}
