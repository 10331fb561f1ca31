/** The findings that follow from the present state of a member alone. */
import type { Backup } from '../backup/index.js';
import { formatId } from '../membership/index.js';
import type { Call } from '../peer/index.js';
import { AlarmType, clusterIdOf, type KvorumServer } from '../server/index.js';
import type { CertificateEnd } from '../transport/index.js';
import { anyOf, type Found, LOW_QUOTA_SHARE, lowQuota, SERVICE_CAUSES } from './catalog.js';

const BACKUP_BEHIND_MS = 60_000;
/** Writes take a few seconds to reach a backup that works. */
const BACKUP_CURRENT_MS = 10_000;
const REPAIRED_MS = 3_600_000;
const EXPIRING_MS = 30 * 86_400_000;
/** Any restart of a member can leave one comparison incomplete. */
const INCOMPLETE_COMPARISONS = 2;

export type BackupState = Pick<
  Backup,
  'behindMs' | 'failure' | 'damage' | 'conflict' | 'hasFullBackup' | 'fullBackupUnixMs'
>;

const seconds = (durationMs: number): string => `${Math.round(durationMs / 1000)} s`;

export function ofBackup({ behindMs, failure, damage, conflict }: BackupState): Found {
  return {
    backup_failing: failure,
    backup_damaged: damage,
    backup_conflict: conflict,
    backup_behind: behindMs > BACKUP_BEHIND_MS && `it is ${seconds(behindMs)} behind`,
  };
}

/** The state of the backup in a few words. It is coarse, so that all members say the same. */
export function backupText(backup: BackupState | undefined): string {
  if (backup === undefined) return 'none (no --backup-url)';
  const { behindMs, failure, damage, conflict, hasFullBackup, fullBackupUnixMs } = backup;
  const states = [
    failure !== undefined && 'failing',
    damage !== undefined && 'damaged',
    conflict !== undefined && 'in conflict',
    !hasFullBackup && 'no full backup yet',
    hasFullBackup && behindMs > BACKUP_CURRENT_MS && `${seconds(behindMs)} behind`,
  ];
  const base =
    fullBackupUnixMs === undefined
      ? ''
      : `; last full backup ${new Date(fullBackupUnixMs).toISOString()}`;
  return `${states.filter(Boolean).join(', ') || 'up to date'}${base}`;
}

export function ofQuotas(server: KvorumServer): Found {
  const { quota, tenantQuotas } = server;
  const { memoryShare } = quota;
  const { cause } = server.raft.service;
  return {
    // Its alarms are as old as its store.
    store_full:
      !server.isOutOfService &&
      (alarmed(server, AlarmType.noSpace) || server.raft.space.explanation),
    out_of_service: cause && SERVICE_CAUSES[cause].trouble,
    quota_low: lowQuota(quota.usedBytes, quota.limitBytes),
    memory_quota_low: memoryShare > LOW_QUOTA_SHARE && `${Math.round(100 * memoryShare)}%`,
    tenant_quota_low: anyOf(
      tenantQuotas.tenants.map(({ kind, name, quota: { usedBytes = 0, rule } }) => {
        const low = lowQuota(usedBytes, rule.maxBytes);
        return low && `the ${kind} ${JSON.stringify(name)} has ${low}`;
      }),
    ),
  };
}

/**
 * The findings about the store. Each repair reopens the member, so `openForMs` is also the time
 * since the last repair.
 */
export function ofStore(server: KvorumServer, openForMs: number): Found {
  const { logHungMs, storeHungMs } = server.metrics;
  const isUncompared = server.stateCheck.incompleteInARow >= INCOMPLETE_COMPARISONS;
  return {
    data_corrupt: alarmed(server, AlarmType.corrupt),
    disk_hangs: anyOf([
      logHungMs > 0 && `the WAL has waited for ${seconds(logHungMs)}`,
      storeHungMs > 0 && `the store has waited for ${seconds(storeHungMs)}`,
    ]),
    store_repaired: server.repairCount > 0 && openForMs < REPAIRED_MS && '',
    scrub_failing: server.scrub.failure,
    comparison_failing: server.isLeader && isUncompared && '',
  };
}

function alarmed({ alarms, cluster }: KvorumServer, type: number): string | false {
  const ids = alarms.list(type).map(({ memberId }) => memberId);
  return anyOf(ids.map((id) => `raised for ${cluster.member(id)?.name || formatId(id)}`));
}

export function ofFlags(server: KvorumServer): Found {
  const { options, forceDanger } = server;
  return {
    would_create_cluster: otherClusterOf(server),
    dangerous_flag: anyOf([
      forceDanger,
      options.unsafeNoFsync && 'with --unsafe-no-fsync, a power failure loses acknowledged writes',
      !options.strictReconfigCheck &&
        'with --strict-reconfig-check=false, a change of the members can lose the quorum',
    ]),
  };
}

/** Why a start with these flags and without data would not look for this cluster. */
function otherClusterOf({ options, cluster, clusterId }: KvorumServer): string | false {
  const { name, initialMembers, initialClusterState, backupUrl } = options;
  if (initialClusterState !== 'new' || backupUrl || cluster.memberCount < 2) return false;
  // Such a start is refused, or gets its list by discovery.
  if (!initialMembers.some((member) => member.name === name)) return false;
  if (initialMembers.length === 1) return `--initial-cluster names only ${name}`;
  const id = clusterIdOf(options);
  if (id === clusterId) return false;
  return `--initial-cluster and its token give the cluster id ${formatId(id)}, not ${formatId(clusterId)}`;
}

export const ofLateCall = (call: Call | undefined): Found => ({
  listed_elsewhere:
    call &&
    `cluster ${formatId(call.clusterId)} at ${call.peerUrls.join()} dials it at ${call.host}`,
});

export function ofCertificates(ends: readonly CertificateEnd[], unixMs: number): Found {
  const near = ends.filter((end) => end.isVerified && end.unixMs <= unixMs + EXPIRING_MS);
  const text = (end: CertificateEnd): string =>
    `${end.subject} in ${end.path} (--${end.flag}), at ${new Date(end.unixMs).toISOString()}`;
  return {
    certificate_expired: anyOf(near.filter((end) => end.unixMs < unixMs).map(text)),
    certificate_expiring: anyOf(near.filter((end) => end.unixMs >= unixMs).map(text)),
  };
}
