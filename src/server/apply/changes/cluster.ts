/** The effects of requests about the whole cluster: alarms, versions, and members' attributes. */

import type { AlarmRequest } from '../../../proto/generated/etcdserverpb.js';
import {
  ClusterMemberAttrSetRequest,
  type DowngradeInfoSetRequest,
} from '../../../proto/generated/membershippb.js';
import type { Alarm } from '../../kv/results.js';
import { AlarmType } from '../../state/alarms.js';
import { refuseNewerCluster, storageVersionFor } from '../../state/cluster-version.js';
import { timelineOfRequest } from '../../state/timeline-entry.js';
import type { ApplyContext, Change } from '../change.js';

/** A change whose response is only a header. */
export function plainChange({ store }: ApplyContext, commit: () => void): Change {
  return {
    exceedsQuota: false,
    commit() {
      commit();
      return undefined;
    },
    answer: () => ({ kind: 'plain', revision: store.revision }),
  };
}

export function decideAlarm(context: ApplyContext, request: AlarmRequest): Change {
  const { alarms, store, logger } = context;
  const alarm: Alarm = { memberId: request.memberId, type: request.alarm };
  let answered: readonly Alarm[] = [];
  return {
    exceedsQuota: false,
    commit() {
      if (request.action === 0) answered = alarms.list(request.alarm);
      else if (request.action === 1 && alarm.type !== AlarmType.none) {
        logger.warn('alarm raised', { alarm: alarm.type, member: String(alarm.memberId) });
        answered = [alarms.activate(alarm)];
      } else if (request.action === 2) {
        const cleared = alarms.deactivate(alarm);
        if (cleared !== undefined) answered = [cleared];
      }
      // src/api refuses other actions. If one is in the log nevertheless, it has no effect; etcd crashes on
      // it.
      return undefined;
    },
    answer: () => ({ kind: 'alarm', revision: store.revision, alarms: answered }),
  };
}

/** @throws ClusterVersionError if this member does not support the version and must stop */
export function decideClusterVersion(context: ApplyContext, version: string): Change {
  refuseNewerCluster(version);
  const { cluster, logger } = context;
  return plainChange(context, () => {
    if (cluster.version === version) return;
    logger.info('updated cluster version', { from: cluster.version, to: version });
    cluster.setVersion(version);
    // From 3.6 on, the version of the storage format follows the cluster version.
    cluster.setStorageVersion(storageVersionFor(version));
    logger.info('updated storage version', { 'new-storage-version': cluster.storageVersion });
  });
}

export function decideMemberAttributes(context: ApplyContext, body: Uint8Array): Change {
  const { memberId, memberAttributes } = ClusterMemberAttrSetRequest.decode(body);
  const { name = '', clientUrls = [] } = memberAttributes ?? {};
  const timeline = timelineOfRequest(body);
  return plainChange(context, () => {
    context.cluster.setAttributes(memberId, name, clientUrls);
    if (timeline !== undefined) context.cluster.applyTimeline(timeline);
  });
}

export function decideDowngradeInfo(
  context: ApplyContext,
  { enabled, ver }: DowngradeInfoSetRequest,
): Change {
  return plainChange(context, () => context.downgrade.set(enabled, ver));
}
