import type { Findings } from '../findings/index.js';
import { FindingsRequest, FindingsResponse, Inspect } from '../proto/generated/kvorumpb.js';
import type { RpcMethod } from '../transport/index.js';
import { type AccessSource, isAdminNow } from './access-levels.js';
import { unary } from './rpc.js';

/** Open to all, because nobody can log in without a quorum. Only the role root gets the details. */
export function findingsMethod(member: AccessSource, findings: Findings): RpcMethod {
  return unary(Inspect.methods.findings.path, 'open', (bytes, reply, context) => {
    FindingsRequest.decode(bytes);
    const answer = (): void => {
      const restricted = !isAdminNow(member, context);
      const report = restricted ? findings.publicReport() : findings.report();
      reply(null, FindingsResponse.encode({ ...report, restricted }));
    };
    // Operators run `status` right after they renew a certificate, so read the files again first.
    findings.refreshCertificates().then(answer).catch(reply);
  });
}
