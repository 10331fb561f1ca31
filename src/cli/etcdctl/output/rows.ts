import { formatBytes } from '../../../base/go/bytes.js';
import type { MemberListResponse } from '../../../proto/generated/etcdserverpb.js';
import type { EndpointHash, EndpointHealth, EndpointStatus, Rows } from './result.js';

export function memberRows(response: MemberListResponse): Rows {
  return {
    header: ['ID', 'Status', 'Name', 'Peer Addrs', 'Client Addrs', 'Is Learner'],
    rows: response.members.map((member) => [
      member.id.toString(16),
      member.name === '' ? 'unstarted' : 'started',
      member.name,
      member.peerUrls.join(','),
      member.clientUrls.join(','),
      String(member.isLearner),
    ]),
  };
}

export function healthRows(endpoints: readonly EndpointHealth[]): Rows {
  return {
    header: ['endpoint', 'health', 'took', 'error'],
    rows: endpoints.map(({ endpoint, healthy, took, error }) => [
      endpoint,
      String(healthy),
      took,
      error,
    ]),
  };
}

const STATUS_HEADER = [
  'endpoint',
  'ID',
  'version',
  'storage version',
  'db size',
  'in use',
  'percentage not in use',
  'quota',
  'is leader',
  'is learner',
  'raft term',
  'raft index',
  'raft applied index',
  'errors',
  'downgrade target version',
  'downgrade enabled',
];

export function statusRows(endpoints: readonly EndpointStatus[]): Rows {
  return {
    header: STATUS_HEADER,
    rows: endpoints.map(({ endpoint, status }) => [
      endpoint,
      (status.header?.memberId ?? 0n).toString(16),
      status.version,
      status.storageVersion,
      formatBytes(status.dbSize),
      formatBytes(status.dbSizeInUse),
      `${100 - Math.trunc((status.dbSizeInUse * 100) / (status.dbSize || 1))}%`,
      formatBytes(status.dbSizeQuota),
      String(status.leader === (status.header?.memberId ?? 0n)),
      String(status.isLearner),
      String(status.raftTerm),
      String(status.raftIndex),
      String(status.raftAppliedIndex),
      status.errors.join(', '),
      status.downgradeInfo?.targetVersion ?? '',
      String(status.downgradeInfo?.enabled ?? false),
    ]),
  };
}

export function hashRows(endpoints: readonly EndpointHash[]): Rows {
  return {
    header: ['endpoint', 'hash', 'hash_revision'],
    rows: endpoints.map(({ endpoint, hash }) => [
      endpoint,
      String(hash.hash),
      String(hash.hashRevision),
    ]),
  };
}

/** A lease's id as commands take it: 16 hex digits, or 15 after a minus, as Go's `%016x` writes it. */
export function formatLeaseId(id: bigint): string {
  const digits = id.toString(16);
  return id < 0n ? `-${digits.slice(1).padStart(15, '0')}` : digits.padStart(16, '0');
}

export { formatBytes };
