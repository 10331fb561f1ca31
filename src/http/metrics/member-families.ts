import { formatId } from '../../membership/index.js';
import { AlarmType, type KvorumServer, reportedVersion, requestName } from '../../server/index.js';
import {
  counter,
  counters,
  type Family,
  gauge,
  gauges,
  type HistogramSample,
  histograms,
  info,
} from './family.js';
import type { RpcCalls } from './rpc-calls.js';

/** A feature gate and its state. */
export interface FeatureState {
  readonly name: string;
  readonly stage: string;
  readonly isEnabled: boolean;
}

/** Metrics of the member's role in the cluster and of its requests. */
export function memberFamilies(
  server: KvorumServer,
  features: readonly FeatureState[],
  calls: RpcCalls,
): Family[] {
  return [
    ...identity(server, features),
    ...leadership(server),
    ...proposals(server, calls),
    ...latencies(server),
    ...users(server),
  ];
}

function users({ auth, metrics, tenantQuotas }: KvorumServer): Family[] {
  return [
    gauge(
      'etcd_debugging_auth_revision',
      'The newest revision of users and roles.',
      () => auth.revision,
    ),
    // etcd does not count these.
    counter(
      'kvorum_auth_failed_logins_total',
      'Logins refused for a wrong password or an unknown name.',
      () => metrics.failedLogins,
    ),
    counter(
      'kvorum_quota_refusals_total',
      'Requests refused because of the quota of a prefix or a role.',
      () => tenantQuotas.refusals,
    ),
    counters(
      'kvorum_forwarded_proposals_dropped_total',
      'Writes of other members that waited here for the Raft log and were given up, by reason.',
      () =>
        Object.entries(metrics.droppedProposals).map(([reason, value]) => ({
          labels: { reason },
          value,
        })),
    ),
  ];
}

function identity(server: KvorumServer, features: readonly FeatureState[]): Family[] {
  const { cluster } = server;
  return [
    info('etcd_server_version', 'The server version, as a label.', () => ({
      server_version: reportedVersion(cluster.version),
    })),
    info('etcd_server_go_version', 'The version of the runtime, as a label.', () => ({
      server_go_version: `node ${process.version}`,
    })),
    info('etcd_server_id', 'The id of this member in hexadecimal, as a label.', () => ({
      server_id: formatId(server.memberId),
    })),
    info('etcd_cluster_version', 'The cluster version, as a label.', () => {
      const version = cluster.version?.split('.').slice(0, 2).join('.');
      return version === undefined ? undefined : { cluster_version: version };
    }),
    gauges('etcd_server_feature_enabled', 'Feature gates; 1 means enabled.', () =>
      features.map(({ name, stage, isEnabled }) => ({
        labels: { name, stage },
        value: Number(isEnabled),
      })),
    ),
    gauge(
      'etcd_server_quota_backend_bytes',
      'The size limit of the store; negative for no limit.',
      () => server.quota.reportedBytes,
    ),
    gauges('etcd_debugging_server_alarms', 'Active alarms, with the value 1 for each.', () =>
      server.alarms.list(AlarmType.none).map(({ memberId, type }) => ({
        labels: { server_id: formatId(memberId), alarm_type: alarmName(type) },
        value: 1,
      })),
    ),
  ];
}

function alarmName(type: number): string {
  if (type === AlarmType.noSpace) return 'NOSPACE';
  return type === AlarmType.corrupt ? 'CORRUPT' : String(type);
}

function leadership(server: KvorumServer): Family[] {
  const { metrics } = server;
  return [
    gauge('etcd_server_has_leader', '1 if this member knows a leader.', () =>
      Number(server.leaderId !== 0n),
    ),
    gauge('etcd_server_is_leader', '1 if this member is the leader.', () =>
      Number(server.isLeader),
    ),
    gauge('etcd_server_is_learner', '1 if this member is a learner.', () =>
      Number(server.isLearner),
    ),
    counter(
      'etcd_server_leader_changes_seen_total',
      'Number of leader changes seen by this member.',
      () => metrics.leaderChanges,
    ),
    counter(
      'etcd_server_heartbeat_send_failures_total',
      'Number of heartbeats that this leader sent too late.',
      () => metrics.lateHeartbeats,
    ),
    counter(
      'etcd_server_learner_promote_successes',
      'Number of learners promoted while this member was the leader.',
      () => metrics.learnerPromotions,
    ),
    counters(
      'etcd_server_learner_promote_failures',
      'Number of failed promotions while this member was the leader, by reason.',
      () =>
        [...metrics.failedLearnerPromotions].map(([Reason, value]) => ({
          labels: { Reason },
          value,
        })),
    ),
    gauge(
      'etcd_server_snapshot_apply_in_progress_total',
      "1 while a leader's snapshot takes the place of this member's state.",
      () => metrics.snapshotsBeingApplied,
    ),
  ];
}

function proposals(server: KvorumServer, calls: RpcCalls): Family[] {
  const { metrics } = server;
  return [
    gauge(
      'etcd_server_proposals_committed_total',
      'Index of the last committed entry.',
      () => server.committedIndex,
    ),
    gauge(
      'etcd_server_proposals_applied_total',
      'Index of the last applied entry.',
      () => server.appliedIndex,
    ),
    gauge(
      'etcd_server_proposals_pending',
      'Number of client requests on this member that are not committed and applied yet.',
      () => server.raft.proposals.waitingCount,
    ),
    counter(
      'etcd_server_proposals_failed_total',
      'Number of requests that were dropped or whose result is unknown to the client.',
      () => metrics.failedProposals + calls.lateWrites,
    ),
    counter(
      'etcd_server_slow_apply_total',
      'Number of entries that were applied too slowly.',
      () => metrics.slowApplies,
    ),
    counter(
      'etcd_server_slow_read_indexes_total',
      'Number of linearizable reads without a timely answer from the leader.',
      () => metrics.slowReadIndexes,
    ),
    counter(
      'etcd_server_read_indexes_failed_total',
      'Number of failed requests to the leader for linearizable reads.',
      () => metrics.failedReadIndexes,
    ),
  ];
}

function latencies(server: KvorumServer): Family[] {
  const { metrics } = server;
  return [
    histograms(
      'etcd_server_apply_duration_seconds',
      'Time for applying entries, by operation.',
      () => {
        const samples: HistogramSample[] = [];
        for (const [kind, { succeeded, failed }] of metrics.applies.entries()) {
          const op = requestName(kind);
          samples.push({ labels: { version: 'v3', op, success: 'true' }, histogram: succeeded });
          samples.push({ labels: { version: 'v3', op, success: 'false' }, histogram: failed });
        }
        return samples;
      },
    ),
    histograms(
      'etcd_server_range_duration_seconds',
      'Time for reading a range from the store.',
      () => [
        { labels: { success: 'true' }, histogram: metrics.ranges },
        { labels: { success: 'false' }, histogram: metrics.failedRanges },
      ],
    ),
    histograms(
      'etcd_server_request_duration_seconds',
      'Time from the proposal of a request to its result, by type.',
      () => {
        const samples: HistogramSample[] = [];
        for (const [kind, { succeeded, failed }] of metrics.requests.entries()) {
          const type = requestName(kind);
          samples.push({ labels: { type, success: 'true' }, histogram: succeeded });
          samples.push({ labels: { type, success: 'false' }, histogram: failed });
        }
        return samples;
      },
    ),
  ];
}
