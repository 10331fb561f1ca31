import { DEFAULT_CLIENT_LIMITS } from '../base/client-limits.js';
import { memoryLimitBytes } from '../base/process-limits.js';
import {
  choice,
  choices,
  duration,
  type Flag,
  gates,
  list,
  notNeeded,
  signed,
  signed64,
  size,
  text,
  timeIn,
  toggle,
  uniqueList,
  uniqueWordList,
  unsigned,
  unsigned32,
  unsigned64,
  urls,
} from './flag-kinds.js';

const LOCAL_PEER = 'http://localhost:2380';
const LOCAL_CLIENT = 'http://localhost:2379';
const ROTATION =
  '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}';
const V2_STAGES = [
  'not-yet',
  'write-only',
  'write-only-skip-check',
  'write-only-drop-data',
  'gone',
] as const;

/** The command-line flags of etcd 3.7, grouped as in its help. */
const MEMBER = {
  name: text('default', 'name of this member, unique in the cluster'),
  'data-dir': text('', 'directory of the data; if empty, the name followed by .etcd'),
  'wal-dir': text('', 'directory of the write-ahead log, if separate from the data'),
  'snapshot-count': unsigned64(10000, 'applied entries between two snapshots'),
  'snapshot-catchup-entries': unsigned64(5000, 'entries kept after a snapshot for slow followers'),
  'heartbeat-interval': timeIn(1, unsigned(100, 'milliseconds between heartbeats of the leader')),
  'election-timeout': timeIn(1, unsigned(1000, 'milliseconds without a leader before an election')),
  'initial-election-tick-advance': toggle(true, 'shorten the first election after a start'),
  'listen-peer-urls': urls(LOCAL_PEER, 'where to listen for other members'),
  'listen-client-urls': urls(LOCAL_CLIENT, 'where to listen for clients'),
  'listen-client-http-urls': urls('', 'HTTP-only listeners; the others then serve gRPC only'),
  'max-snapshots': unsigned(5, 'snapshot files to keep, 0 for all (deprecated)'),
  'max-wals': unsigned(5, 'write-ahead log files to keep, 0 for all'),
  'memory-mlock': toggle(false, 'prevent the memory of the process from being swapped out'),
  'quota-backend-bytes': size(
    signed64(0, 'size limit of the store, such as 8Gi; 0 means 2Gi, negative none'),
  ),
  'quota-memory-bytes': size(
    signed64(
      0,
      'memory limit of the key index; 0 means by the machine, negative none (not in etcd)',
    ),
  ),
  'backend-cache-bytes': size(
    signed64(
      memoryLimitBytes(96 << 20, 1 / 8),
      'most memory of the cache for values (not in etcd)',
    ),
  ),
  'backend-bbolt-freelist-type': notNeeded(
    text('', 'kind of free list in bbolt files: array or map'),
    'the data is in LevelDB, which has no free list',
  ),
  'backend-batch-interval': duration(
    '0s',
    'maximum delay before records are written to disk; 0 means 100ms',
  ),
  'backend-batch-limit': signed(
    0,
    'the store commits after twice this many records; 0 means 10000; a value below 2000 also makes its writes smaller',
  ),
  'max-txn-ops': unsigned(128, 'limit of operations in one transaction'),
  'max-request-bytes': size(unsigned(1572864, 'largest request accepted')),
  'max-concurrent-streams': unsigned32(4294967295, 'limit of concurrent streams per connection'),
  'max-watches': unsigned64(
    DEFAULT_CLIENT_LIMITS.maxWatches,
    'limit of watches on this member, 0 for none (not in etcd)',
  ),
  'max-watch-bytes': size(
    unsigned64(
      DEFAULT_CLIENT_LIMITS.maxWatchBytes,
      'limit of memory for watches, 0 for none (not in etcd)',
    ),
  ),
  'max-waiting-locks': unsigned64(
    DEFAULT_CLIENT_LIMITS.maxWaitingLocks,
    'limit of calls that wait for a lock or an election, 0 for none (not in etcd)',
  ),
  'max-waiting-lock-bytes': size(
    unsigned64(
      DEFAULT_CLIENT_LIMITS.maxWaitingLockBytes,
      'limit of the names and values of waiting locks, 0 for none (not in etcd)',
    ),
  ),
  'max-client-percent': unsigned64(
    DEFAULT_CLIENT_LIMITS.maxClientPercent,
    "limit of one client's share of watches and waiting locks, 0 for none (not in etcd)",
  ),
  'max-leases': unsigned64(
    DEFAULT_CLIENT_LIMITS.maxLeases,
    'limit of leases, 0 for none (not in etcd)',
  ),
  'max-users': unsigned64(
    DEFAULT_CLIENT_LIMITS.maxUsers,
    'limit of users, 0 for none (not in etcd)',
  ),
  'max-roles': unsigned64(
    DEFAULT_CLIENT_LIMITS.maxRoles,
    'limit of roles, 0 for none (not in etcd)',
  ),
  'max-auth-bytes': size(
    unsigned64(
      DEFAULT_CLIENT_LIMITS.maxAuthBytes,
      'limit of the size of all users and roles, 0 for none (not in etcd)',
    ),
  ),
  'experimental-grpc-transport': choice(
    ['native', 'grpc-js'],
    'gRPC implementation: native or grpc-js, the reference (not in etcd)',
  ),
  'grpc-keepalive-min-time': duration('5s', 'minimum interval between pings of a client'),
  'grpc-keepalive-interval': duration('2h', 'interval of pings to idle clients, 0 for none'),
  'grpc-keepalive-timeout': duration('20s', 'wait for the answer to a ping before closing'),
  'socket-reuse-port': toggle(false, 'set SO_REUSEPORT on listeners'),
  'socket-reuse-address': notNeeded(
    toggle(false, 'set SO_REUSEADDR on listeners'),
    'every listener sets SO_REUSEADDR anyway',
  ),
  'enable-grpc-gateway': toggle(true, 'serve the JSON gateway under /v3/'),
  'raft-read-timeout': duration('5s', 'read timeout of peer connections, at least 5s'),
  'raft-write-timeout': duration('5s', 'write timeout of peer connections, at least 5s'),
  'feature-gates': gates('feature gates to enable or disable:'),
};

const CLUSTERING = {
  'initial-advertise-peer-urls': urls(
    LOCAL_PEER,
    'peer URLs that this member advertises to other members',
  ),
  'initial-cluster': text(`default=${LOCAL_PEER}`, 'members of a new cluster: name=url,name=url'),
  'initial-cluster-state': choice(
    ['new', 'existing'],
    'bootstrap a new cluster, or join an existing one',
  ),
  'initial-cluster-token': text(
    'etcd-cluster',
    'makes the ids of this cluster differ from those of others',
  ),
  'advertise-client-urls': urls(LOCAL_CLIENT, 'client URLs that this member advertises to clients'),
  'discovery-token': text('', 'discovery: token of the cluster'),
  'discovery-endpoints': uniqueList([], 'discovery: endpoints of the service'),
  'discovery-dial-timeout': duration('2s', 'discovery: timeout of connecting'),
  'discovery-request-timeout': duration('5s', 'discovery: timeout of a request'),
  'discovery-keepalive-time': duration('2s', 'discovery: interval of pings'),
  'discovery-keepalive-timeout': duration('6s', 'discovery: timeout of a ping'),
  'discovery-insecure-transport': toggle(true, 'discovery: connect without TLS'),
  'discovery-insecure-skip-tls-verify': toggle(false, 'discovery: trust any certificate'),
  'discovery-cert': text('', 'discovery: client certificate file'),
  'discovery-key': text('', 'discovery: client key file'),
  'discovery-cacert': text('', 'discovery: file of trusted CAs'),
  'discovery-server-name': text('', 'discovery: name in the certificate (not in etcd)'),
  'discovery-user': text('', 'discovery: user name, or name:password'),
  'discovery-password': text('', 'discovery: password'),
  'discovery-fallback': choice(['exit', 'proxy'], 'what to do when discovery fails: exit'),
  'discovery-srv': text('', 'DNS domain whose SRV records name the members'),
  'discovery-srv-name': text('', 'suffix of the SRV service name'),
  'strict-reconfig-check': toggle(true, 'refuse member changes that would lose the quorum'),
  'pre-vote': toggle(true, 'check whether an election could be won before starting it'),
  'new-addresses': text(
    '',
    'name=peer URL of all members, after their addresses have changed; may stay set (not in etcd)',
  ),
  'new-addresses-backup': text(
    '',
    'confirms that no other cluster writes to --backup-url after that change; the start names the value (not in etcd)',
  ),
  'auto-replace': toggle(false, 'replace members that have lost their data (not in etcd)'),
  'cluster-size': unsigned(
    0,
    'number of members, named like db-0, db-1; see kvorum resize (not in etcd)',
  ),
  'witness-url': text(
    '',
    'witness that lets a cluster of two survive the loss of either: s3:// or file:// (not in etcd)',
  ),
  'learner-reads': toggle(false, 'serve reads and watches also as a learner (not in etcd)'),
  'leader-priority': unsigned(0, 'the member with the highest one leads if it can (not in etcd)'),
  'auto-compaction-retention': text('0', 'history to keep: hours or a duration; 0 for all'),
  'auto-compaction-mode': text('periodic', 'meaning of the retention: periodic or revision'),
  'v2-deprecation': choices(V2_STAGES, 'has no effect any more (deprecated)'),
};

const SECURITY = {
  'cert-file': text('', 'certificate file for clients'),
  'key-file': text('', 'key file for clients'),
  'client-cert-auth': toggle(false, 'demand client certificates'),
  'client-cert-file': notNeeded(
    text('', 'certificate file for own calls to the client port'),
    'a member makes no calls to its own client port',
  ),
  'client-key-file': notNeeded(
    text('', 'key file for own calls to the client port'),
    'a member makes no calls to its own client port',
  ),
  'client-crl-file': text('', 'file of revoked client certificates'),
  'client-cert-allowed-hostname': list('host names allowed in client certificates'),
  'client-cert-allowed-cn': list('common names allowed in client certificates (not in etcd)'),
  'skip-client-san-verification': toggle(
    false,
    'do not match client addresses with SANs at metrics URLs (not in etcd)',
  ),
  'trusted-ca-file': text('', 'file of CAs trusted for client certificates'),
  'auto-tls': toggle(false, 'serve clients with a self-signed certificate'),
  'peer-cert-file': text('', 'certificate file for peers'),
  'peer-key-file': text('', 'key file for peers'),
  'peer-client-cert-auth': toggle(false, 'demand peer certificates'),
  'peer-client-cert-file': text('', 'certificate file for calls to peers'),
  'peer-client-key-file': text('', 'key file for calls to peers'),
  'peer-trusted-ca-file': text('', 'file of CAs trusted for peer certificates'),
  'peer-cert-allowed-cn': list('common names allowed in peer certificates'),
  'peer-cert-allowed-hostname': list('host names allowed in peer certificates'),
  'peer-auto-tls': toggle(false, 'serve peers with a self-signed certificate'),
  'self-signed-cert-validity': unsigned(1, 'years for which a self-signed certificate is valid'),
  'peer-crl-file': text('', 'file of revoked peer certificates'),
  'peer-skip-client-san-verification': toggle(false, 'do not match peer addresses with SANs'),
  'cipher-suites': list('TLS 1.2 cipher suites, by their Go names'),
  cors: urls('*', 'origins allowed for cross-origin requests', ['*']),
  'host-whitelist': uniqueWordList('*', 'host names accepted in plain HTTP requests'),
  'tls-min-version': text('TLS1.2', 'lowest TLS version: TLS1.2 or TLS1.3'),
  'tls-max-version': text('', 'highest TLS version: TLS1.2 or TLS1.3'),
};

const AUTHENTICATION = {
  'auth-token': text('simple', 'kind of token: simple, or jwt with its options'),
  'initial-root-password-file': text(
    '',
    'a new cluster begins with authentication on, and this password for root (not in etcd)',
  ),
  'bcrypt-cost': unsigned(10, 'cost of hashing a password, 4 to 31'),
  'auth-token-ttl': timeIn(1000, unsigned(300, 'lifetime of a simple token in seconds')),
};

const MONITORING = {
  'enable-pprof': toggle(false, 'serve profiles under /debug/pprof/'),
  metrics: text('basic', 'basic, or extensive for latency histograms of every RPC'),
  'listen-metrics-urls': urls('', 'further listeners for metrics and health'),
  ui: toggle(false, 'serve a web UI that shows the content of the store, at /ui (not in etcd)'),
  'listen-ui-urls': urls('', 'URLs of the web UI; if empty, localhost:2382 (not in etcd)'),
};

const LOGGING = {
  logger: text('zap', 'only zap is accepted, for compatibility'),
  'log-outputs': uniqueList(['default'], 'stderr, stdout and files to log to'),
  'log-level': text('info', 'debug, info, warn, error, panic or fatal'),
  'log-format': text('json', 'json or console'),
  'enable-log-rotation': toggle(false, 'rotate the log file; only possible with a single one'),
  'log-rotation-config-json': text(ROTATION, 'when to rotate'),
  'audit-log': text(
    '',
    'audit log: a file with a line for each write and its client (not in etcd)',
  ),
  'warning-unary-request-duration': duration('300ms', 'log requests that take longer than this'),
};

const BACKUP = {
  'backup-url': text(
    '',
    'location of continuous backups, for example file:///backups (not in etcd)',
  ),
  'backup-base-interval': duration(
    '24h',
    'interval between backups of the whole store (not in etcd)',
  ),
  'backup-retention': text(
    '7d',
    'how far back the store can be restored, 0 for no limit (not in etcd)',
  ),
  'backup-encryption-key-file': text(
    '',
    'file with the key to encrypt backups, from "openssl rand -hex 32" (not in etcd)',
  ),
  'initial-restore-url': text(
    '',
    'path or URL of the backup or snapshot that a new cluster begins with (not in etcd)',
  ),
  'initial-restore-optional': toggle(false, 'begin empty if there is no backup (not in etcd)'),
  'initial-restore-at': text('', 'time to restore, by default the newest (not in etcd)'),
  'initial-restore-cluster': text('', 'id of the saved cluster to restore (not in etcd)'),
};

const TRACING = {
  'enable-distributed-tracing': toggle(false, 'send OpenTelemetry traces'),
  'distributed-tracing-address': text('localhost:4317', 'where to send traces'),
  'distributed-tracing-service-name': text('etcd', 'service name in traces'),
  'distributed-tracing-instance-id': text('', 'instance id in traces'),
  'distributed-tracing-sampling-rate': signed(0, 'number of requests per million that are traced'),
};

const FEATURES = {
  'scrub-interval': duration(
    '24h',
    "pause between checks of the store's checksums, 0 for never (not in etcd)",
  ),
  'state-check-interval': duration(
    '5m',
    'shortest pause between comparisons that repair a member, 0 for never (not in etcd)',
  ),
  'corrupt-check-time': duration(
    '0s',
    'interval between comparisons of the data with peers, 0 for never',
  ),
  'compact-hash-check-time': duration('1m', 'interval between comparisons of compaction hashes'),
  'compaction-batch-limit': signed(0, 'revisions removed at a time; 0 means 1000'),
  'compaction-sleep-interval': duration('0s', 'pause between these steps; 0 means 10ms'),
  'watch-progress-notify-interval': duration('0s', 'interval of progress reports; 0 means 10m'),
  'warning-apply-duration': duration('100ms', 'log entries that take longer than this to apply'),
  'bootstrap-defrag-threshold-megabytes': unsigned(
    0,
    'defragment at the start if that frees at least this much; 0 for never',
  ),
  'max-learners': signed(1, 'limit of learners in the cluster'),
  'downgrade-check-time': duration('5s', 'interval between checks of a pending downgrade'),
};

const UNSAFE = {
  'force-new-cluster': toggle(false, 'become the only member of a new cluster'),
  'force-new-cluster-once': text(
    '',
    'like --force-new-cluster, but only once: takes the force token that "status --cluster" prints; may stay set (not in etcd)',
  ),
  'unsafe-no-fsync': toggle(false, 'do not wait for the disk: a crash may lose acknowledged data'),
};

const PROGRAM = {
  'config-file': text(
    '',
    "YAML or JSON file with all settings; etcd's other flags are then ignored",
  ),
  version: toggle(false, 'print the version and exit'),
};

export const FLAGS = {
  ...MEMBER,
  ...CLUSTERING,
  ...SECURITY,
  ...AUTHENTICATION,
  ...MONITORING,
  ...LOGGING,
  ...BACKUP,
  ...TRACING,
  ...FEATURES,
  ...UNSAFE,
  ...PROGRAM,
};

export type FlagName = keyof typeof FLAGS;

/** The value type of every flag. */
export type FlagValues = {
  [Name in FlagName]: (typeof FLAGS)[Name] extends Flag<infer Value> ? Value : never;
};

/** The same table, typed so that a flag looked up by name has the value type of that name. */
export const FLAG_TABLE: { readonly [Name in FlagName]: Flag<FlagValues[Name]> } = FLAGS;

export const FLAG_NAMES = Object.keys(FLAGS) as FlagName[];

export function isFlagName(name: string): name is FlagName {
  return Object.hasOwn(FLAGS, name);
}

/** The sections of the help in the order in which they are printed. */
export const SECTIONS: readonly (readonly [title: string, names: readonly FlagName[]])[] = [
  ['Member', Object.keys(MEMBER) as FlagName[]],
  ['Clustering', Object.keys(CLUSTERING) as FlagName[]],
  ['Security', Object.keys(SECURITY) as FlagName[]],
  ['Auth', Object.keys(AUTHENTICATION) as FlagName[]],
  ['Profiling and Monitoring', Object.keys(MONITORING) as FlagName[]],
  ['Logging', Object.keys(LOGGING) as FlagName[]],
  ['Backup', Object.keys(BACKUP) as FlagName[]],
  ['Distributed tracing', Object.keys(TRACING) as FlagName[]],
  ['Features', Object.keys(FEATURES) as FlagName[]],
  ['Unsafe', Object.keys(UNSAFE) as FlagName[]],
  ['Program', Object.keys(PROGRAM) as FlagName[]],
];
