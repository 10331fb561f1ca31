import { formatDuration } from '../base/go/duration.js';
import type { Config } from '../config/index.js';
import type { SharedSettings } from '../peer/index.js';

const NOT_SET = 'not set';

const presenceOf = (text: string): string => (text === '' ? NOT_SET : 'set');

/**
 * The flags that should be equal on all members, each in one spelling. Whoever reaches the peer port
 * may read them, so they hold no secret. Members of other versions compare these texts: to change
 * a spelling, give the entry another name.
 *
 * Left out are paths on a member's own machine, limits whose default follows its memory, and
 * `--cluster-size`, which changes without a restart.
 */
export function sharedSettingsOf(config: Config): SharedSettings {
  const { backup, authToken } = config;
  const ofBackup = (text: string): string => (backup.url === '' ? '' : text);
  return {
    'backup-url': locationOf(backup.url),
    'backup-encryption-key-file': ofBackup(presenceOf(backup.encryptionKeyFile)),
    'backup-base-interval': ofBackup(formatDuration(backup.baseIntervalMs)),
    'backup-retention': ofBackup(formatDuration(backup.retentionMs)),
    'witness-url': locationOf(config.witnessUrl ?? ''),
    'quota-backend-bytes': String(Math.max(config.quotaBackendBytes, -1)),
    'max-request-bytes': String(config.maxRequestBytes),
    'max-txn-ops': String(config.maxTxnOps),
    'auto-compaction-retention': retentionOf(config),
    'auth-token': authToken.kind === 'jwt' ? `jwt with ${authToken.signMethod}` : authToken.kind,
    'heartbeat-interval': String(config.heartbeatIntervalMs),
    'election-timeout': String(config.electionTimeoutMs),
    'pre-vote': String(config.preVote),
    'max-learners': String(config.maxLearners),
    'auto-replace': String(Boolean(config.autoReplace || config.clusterSize)),
    'audit-log': presenceOf(config.auditLog),
  };
}

function retentionOf({ autoCompaction: auto }: Config): string {
  if (auto.mode === 'periodic')
    return auto.retentionMs > 0 ? formatDuration(auto.retentionMs) : NOT_SET;
  return auto.retentionRevisions > 0 ? `${auto.retentionRevisions} revisions` : NOT_SET;
}

/** Without user, password and query. */
function locationOf(text: string): string {
  if (!URL.canParse(text)) return presenceOf(text);
  const { protocol, host, pathname } = new URL(text);
  const place = `${host}${pathname.replace(/\/+$/, '')}`;
  // A password with a slash ends up in the path.
  return `${protocol}//${protocol === 'file:' ? place || '/' : place.replace(/^.*@/, '')}`;
}
