import { formatBytes } from '../base/go/bytes.js';
import type { Logger } from '../base/logger.js';
import { SERVER_VERSION, withoutPatch } from '../base/version.js';
import { formatId } from '../membership/index.js';
import type { MemberState } from './state/state.js';

/** Logs the state with which a member begins, in etcd's words. */
export function logStart(
  memberId: bigint,
  { quotaBackendBytes }: { readonly quotaBackendBytes: number },
  { backend, cluster, logger }: MemberState & { readonly logger: Logger },
): void {
  logger.info('restore consistentIndex', { index: backend.consistentIndex });
  if (backend.consistentIndex > 0) {
    logger.info('recovered v3 backend', {
      'backend-size-bytes': backend.knownSizeBytes,
      'backend-size': formatBytes(backend.knownSizeBytes),
      'backend-size-in-use-bytes': backend.sizeInUseBytes(),
      'backend-size-in-use': formatBytes(backend.sizeInUseBytes()),
    });
  }
  cluster.logRecovered(memberId);
  if (quotaBackendBytes > 0) {
    const isDefault = quotaBackendBytes === 2 ** 31;
    logger.info(`enabled backend quota${isDefault ? ' with default value' : ''}`, {
      'quota-name': 'v3-applier',
      'quota-size-bytes': quotaBackendBytes,
      'quota-size': formatBytes(quotaBackendBytes),
    });
  }
  logger.info('starting etcd server', {
    'local-member-id': formatId(memberId),
    'local-server-version': SERVER_VERSION,
    'cluster-id': formatId(cluster.clusterId),
    'cluster-version':
      cluster.version === undefined ? 'to_be_decided' : withoutPatch(cluster.version),
  });
}
