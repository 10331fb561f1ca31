/** Everything that can be found wrong. Clients import this file, so it imports nothing. */

/**
 * A notice is about a healthy cluster. Checks and alerts may fail on any finding,
 * so notices are sent in a list of their own, and have no metric.
 */
export type Severity = 'notice' | 'warning' | 'critical';

/** Why a member is out of service, and what to do. Both that member and the others show these texts. */
export const SERVICE_CAUSES = {
  full: {
    trouble: 'its disk is full',
    advice: 'Free space on the full disk, or enlarge its volume: docs/operations.md, "Disk space".',
  },
  slow: {
    trouble: 'its disk is too slow',
    advice: 'Check the slow disk, and what else keeps it busy: docs/operations.md, "A slow disk".',
  },
  link: {
    trouble: 'its link to the leader does not work',
    advice: 'Check the MTU and the firewall between the members: docs/operations.md, "A bad link".',
  },
};
const RETURNS = 'The member then catches up, and returns by itself.';

/** Names and severities are strings, because a later version may report new ones. */
export interface Finding {
  readonly name: string;
  readonly severity: string;
  readonly summary: string;
  /** Names, paths, numbers and errors. All other fields are fixed texts. */
  readonly detail: string;
  readonly advice: string;
}

/** Advice that needs a quorum comes with a second text, for a member that has none. */
const kind =
  (severity: Severity) =>
  (summary: string, advice: string, withoutQuorum = advice) => ({
    severity,
    summary,
    advice,
    withoutQuorum,
  });
const critical = kind('critical');
const warning = kind('warning');
const notice = kind('notice');

const RENEW =
  'Replace the file; it is used without a restart: docs/cluster.md, "Renew the certificates". With --auto-tls, delete it and restart.';

const QUORUM_FIRST = 'Nothing can be done about this until there is a quorum.';
const TWO_TIMELINES = 'docs/emergencies.md, "Two timelines".';

/** In the order in which they are shown. */
export const CATALOG = {
  different_clusters: critical(
    'The endpoints belong to different clusters, each with its own data',
    `Keep clients away from all but one, and decide which data to keep: ${TWO_TIMELINES}`,
  ),
  other_history: critical(
    'Members of another timeline have other data, and are ignored',
    `One side was restored, forced, bootstrapped or started from old disks. Both may accept writes: keep clients away from all but one. \`kvorum status --cluster\` prints the steps: ${TWO_TIMELINES}`,
  ),
  listed_elsewhere: critical(
    'This member is a cluster of one with its own data, but another cluster lists it as a member',
    'If it was meant to join, save its keys, stop it, move its `member` directory aside, and start it with the settings that `member add` has printed. Otherwise remove it from that cluster, or restart this member with a new --initial-cluster-token.',
  ),
  no_quorum: critical(
    'Too few members are reachable for a quorum',
    'Start the other members, or fix the network. If they are lost for good or have new addresses, see `kvorum status --cluster` and docs/emergencies.md.',
  ),
  waiting_for_members: critical(
    'This member cannot begin without other members',
    'Start them with the same --initial-cluster and token. If they run, check their peer URLs, firewalls and peer certificates.',
  ),
  no_leader: critical(
    'This member knows no leader',
    'An election takes seconds. If this lasts, check that most members run, and see `kvorum status --cluster` and their logs.',
  ),
  no_commits: critical(
    'The cluster has a leader, but commits nothing',
    'No quorum stores its entries. Check the findings about links and disks with `kvorum status --cluster`.',
  ),
  data_corrupt: critical(
    "The members' data differ, and writes are refused (alarm CORRUPT)",
    'Find the member with `kvorum endpoint hashkv --cluster`, and replace it: docs/operations.md, "Alarms".',
    'Do not trust what clients read. The member that differs can be found once there is a quorum.',
  ),
  store_full: critical(
    'The store is full, and puts are refused (alarm NOSPACE)',
    'Delete keys and compact, or raise the quota, or add memory or disk space: docs/operations.md, "Alarms".',
    QUORUM_FIRST,
  ),
  store_damaged: critical(
    'The store is damaged, and is being repaired',
    "Keep the other members running. If this lasts, this member's log shows what it waits for.",
  ),
  disk_hangs: critical(
    'A write to the disk hangs',
    'Check the disk, or replace the member.',
    'Check the disk.',
  ),
  out_of_service: critical('This member is out of service', RETURNS),
  disk_full: critical(
    'The disk is almost full',
    'Free space or enlarge the volume now, or the member goes out of service, or puts are refused with NOSPACE.',
  ),
  certificate_expired: critical('A certificate has expired', RENEW),
  witness_alone: critical(
    'This member runs alone: its writes are on one disk',
    'Bring the other member back, or replace it.',
    'Bring the other member back.',
  ),
  witness_behind: critical(
    'This member may lack writes, and cannot lead',
    'Bring back the other member, which has run alone. If that is lost, see docs/witness.md.',
  ),
  backup_failing: critical(
    'The location of the backup cannot be used',
    'Check that --backup-url exists, has free space and may be written. The backup then goes on by itself.',
  ),
  backup_damaged: critical(
    'Files of the backup are missing or damaged',
    'The members save a new full backup. `etcdutl backup verify` shows which moments are lost.',
  ),
  backup_conflict: critical(
    "A restore of the backup may not give this cluster's data",
    'Give each cluster a --backup-url of its own: docs/backup.md, "Two clusters at one URL".',
  ),
  backup_behind: critical(
    'The backup lacks writes that are older than a minute',
    'Check the speed of its location. Meanwhile, run `kvorum snapshot save FILE`.',
    "Check the speed of its location. Keep the members' data directories: only they have those writes.",
  ),
  no_answer: warning(
    'The endpoint does not report its state',
    'Check that the member runs, and the address, certificates and user of this command.',
  ),
  not_asked: warning(
    'Not all members could be asked',
    'Start each with --advertise-client-urls of its own. Until then, list them all in --endpoints, without --cluster.',
  ),
  starting: warning('This member does not serve clients yet', 'If this lasts, read its log.'),
  members_down: warning(
    'Some members are unreachable',
    'Start them, or fix the network. If one is lost for good: docs/cluster.md, "Replace a machine".',
    'Start them, or fix the network.',
  ),
  link_broken: warning(
    'A link between two running members does not work',
    'Check the MTU and the firewall between them: docs/operations.md, "A bad link".',
  ),
  member_behind: warning(
    'A member lacks writes that are older than 30 seconds',
    'Let it catch up before you stop another one. If this lasts, check its disk and network.',
  ),
  restore_unused: warning(
    'Restored data lies beside the data directory, and this member does not serve it',
    'To serve it, restart the member with that --data-dir. Or stop it, move its `member` directory aside, and put the restored `member` in its place. If that data is not needed, delete it.',
  ),
  peer_url_unknown: warning(
    'This member advertises a peer URL that the cluster does not know',
    'Run `etcdctl member update`, or correct --initial-advertise-peer-urls.',
    'Correct --initial-advertise-peer-urls. If the members have moved: docs/cluster.md, "New addresses".',
  ),
  witness_unusable: warning(
    'The witness cannot be used',
    'Check --witness-url on both members, and stop neither until it works.',
  ),
  witness_unused: warning(
    'This pair does not use its witness',
    'Give both members the same --witness-url, and stop neither until it works.',
  ),
  quota_low: warning(
    'The store has used over 80% of its quota',
    'Delete keys and compact (`kvorum usage` shows what is large), set --auto-compaction-retention, or raise --quota-backend-bytes.',
    'Set --auto-compaction-retention, or raise --quota-backend-bytes.',
  ),
  memory_quota_low: warning(
    'The key index has used over 80% of its quota of memory',
    'Delete keys and compact, or add memory, or raise --quota-memory-bytes.',
    'Add memory, or raise --quota-memory-bytes.',
  ),
  tenant_quota_low: warning(
    'A prefix or role has used over 80% of its quota',
    'Delete some of its keys, or raise the limit with `kvorum quota set`.',
    QUORUM_FIRST,
  ),
  disk_low: warning(
    'The disk has little free space',
    'Free space or enlarge the volume: a snapshot or a repair needs a second copy of the store.',
  ),
  disk_slow: warning(
    'The disk is slow',
    'Give the member an SSD that no other program keeps busy.',
  ),
  store_repaired: warning(
    'The store was damaged, and has been repaired within the last hour',
    "Check this machine's disk and memory.",
  ),
  scrub_failing: warning(
    'The checksums of the store could not be verified',
    'Check the disk, and the limit of open files. The member tries again within a minute.',
  ),
  comparison_failing: warning(
    "The last two comparisons of the members' keys were incomplete",
    'Bring all members up. `kvorum endpoint hashkv --cluster` compares them at once.',
    'Bring all members up.',
  ),
  certificate_expiring: warning('A certificate ends within 30 days', RENEW),
  mixed_versions: warning(
    'The members run different versions',
    'Finish the upgrade, one member at a time.',
  ),
  installation_changed: warning(
    "This member's installation has been moved, deleted or replaced",
    'Restart the member.',
  ),
  dangerous_flag: warning(
    'A flag puts the data at risk',
    'Remove the flag, and restart the member.',
  ),
  open_access: warning(
    'A port is not protected',
    'Use TLS and authentication on it: docs/security.md.',
  ),
  backup_differs: notice(
    "The members disagree about the backup, so it may end or break with a member's loss",
    'Restart one member after the other with the same --backup-… flags: docs/backup.md, "Set up".',
  ),
  settings_differ: notice(
    'The members disagree about a setting that should be equal',
    'Restart those that differ with the same flag, one after the other.',
  ),
  clocks_differ: notice(
    "The members' clocks differ",
    'Synchronize the clocks, for example with NTP. Certificates, JWT tokens, and the times of history and backups depend on them.',
  ),
  open_to_network: notice(
    'Anybody who reaches this member over the network can read and change all data',
    'Use https with --client-cert-auth and --peer-client-cert-auth: docs/security.md. Or listen only on 127.0.0.1.',
  ),
  no_compaction: notice(
    'Nothing compacts the history, so the store grows until it is full',
    'Start all members with --auto-compaction-retention=24h, or with as much history as you want to keep.',
  ),
  would_create_cluster: notice(
    'If this member loses its data directory while no other member calls it, it creates a new, empty cluster',
    'Set --initial-cluster-state=existing (under kubeadm also in `etcd.local.extraArgs` of the ConfigMap kubeadm-config). A --backup-url prevents it too.',
  ),
} as const;

export type FindingName = keyof typeof CATALOG;

/** The detail of each finding that holds; it may be empty. */
export type Found = { readonly [Name in FindingName]?: string | false | undefined };

/** The share of a quota above which it is low. */
export const LOW_QUOTA_SHARE = 0.8;
/** Errors of other services and lists of names may have any length. */
const MAX_DETAIL_CHARACTERS = 1000;

/** The current findings, the most severe first. */
export function listOf(found: Found): Finding[] {
  const findings = Object.entries(CATALOG).flatMap(([name, { severity, summary, advice }]) => {
    const detail = found[name as FindingName];
    if (typeof detail !== 'string') return [];
    return { name, severity, summary, detail: shorten(withoutCredentials(detail)), advice };
  });
  return withUsableAdvice(findings);
}

const WITHOUT_QUORUM: readonly string[] = [
  'no_quorum',
  'waiting_for_members',
  'no_leader',
] satisfies FindingName[];

/** Whether the member with these findings can commit nothing. */
export const lacksQuorum = (findings: readonly Finding[]): boolean =>
  findings.some(({ name }) => WITHOUT_QUORUM.includes(name));

/** All findings of one member, with advice that can be followed in its present state. */
export function withUsableAdvice(findings: readonly Finding[]): Finding[] {
  if (!lacksQuorum(findings)) return [...findings];
  return findings.map((finding) =>
    Object.hasOwn(CATALOG, finding.name) && !finding.advice.includes(RETURNS)
      ? { ...finding, advice: CATALOG[finding.name as FindingName].withoutQuorum }
      : finding,
  );
}

/**
 * Adds advice about out-of-service members to one member's findings. `own` is this member's cause, and `absent` has
 * the cause of each other member that is down. An empty string means that no cause is known.
 */
export function withCauses(
  findings: readonly Finding[],
  own: string,
  absent: readonly string[],
): Finding[] {
  const adviceFor = (causes: readonly string[]): string => {
    const rows = Object.entries(SERVICE_CAUSES).filter(([cause]) => causes.includes(cause));
    return [...rows.map(([, { advice }]) => advice), RETURNS].join(' ');
  };
  return findings.map((finding) => {
    const { name } = finding;
    if (name === 'out_of_service') return { ...finding, advice: adviceFor([own]) };
    if ((name !== 'members_down' && name !== 'no_quorum') || !absent.some(Boolean)) return finding;
    const areAllOut = absent.every(Boolean);
    const usual = CATALOG[name][lacksQuorum(findings) ? 'withoutQuorum' : 'advice'];
    const state = areAllOut ? 'out of service' : 'unreachable or out of service';
    const more = areAllOut
      ? '`kvorum status --cluster` shows its own findings.'
      : `For the unreachable ones: ${usual}`;
    return {
      ...finding,
      summary: name === 'members_down' ? `Some members are ${state}` : finding.summary,
      advice: `${adviceFor(absent)} ${more}`,
    };
  });
}

/**
 * Whether the report is from a member whose disk is too full to open its data. Only a member with open data reports a
 * position.
 */
export const hasClosedData = (report: {
  readonly findings: readonly Finding[];
  readonly position?: unknown;
}): boolean =>
  report.position === undefined &&
  report.findings.some(({ detail }) => detail === SERVICE_CAUSES.full.trouble);

export const isNotice = ({ severity }: Pick<Finding, 'severity'>): boolean => severity === 'notice';

/** A URL may have a password before its host, or a signature in its query. */
function withoutCredentials(text: string): string {
  return text.replace(/:\/\/\S+/g, (url) => url.replace(/^:\/\/.*@/, '://').replace(/\?.*/, ''));
}

function shorten(text: string): string {
  return text.length > MAX_DETAIL_CHARACTERS ? `${text.slice(0, MAX_DETAIL_CHARACTERS)}…` : text;
}

/** One detail for several causes; false if there is none. */
export function anyOf(causes: readonly (string | false | undefined)[]): string | false {
  return causes.filter(Boolean).join('; ') || false;
}

export function sizeText(sizeBytes: number): string {
  const [factor, unit] =
    sizeBytes < 1e6 ? [1e3, 'kB'] : sizeBytes < 1e9 ? [1e6, 'MB'] : [1e9, 'GB'];
  return `${Number((sizeBytes / factor).toPrecision(3))} ${unit}`;
}

/**
 * The detail of a quota that is nearly used up. A limit of 0 or less means that there is no quota.
 */
export function lowQuota(usedBytes: number, limitBytes: number): string | false {
  if (limitBytes <= 0 || usedBytes <= LOW_QUOTA_SHARE * limitBytes) return false;
  return `${sizeText(usedBytes)} of ${sizeText(limitBytes)}`;
}
