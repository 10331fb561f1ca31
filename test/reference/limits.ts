/** The limits that a user can meet. Each number is the constant that the code uses. */
import './large-machine.js';
import * as accessLevels from '../../src/api/access-levels.js';
import * as auth from '../../src/api/auth.js';
import * as defragment from '../../src/api/defragment.js';
import * as inspect from '../../src/api/inspect.js';
import * as leaseKeepAlive from '../../src/api/lease/lease-keep-alive.js';
import * as snapshot from '../../src/api/snapshot.js';
import * as auditChanges from '../../src/audit/changes.js';
import * as loginThrottle from '../../src/auth/login-throttle.js';
import * as passwordChecks from '../../src/auth/password-checks.js';
import * as passwordWork from '../../src/auth/password-work.js';
import * as jwtTokens from '../../src/auth/tokens/jwt-tokens.js';
import * as simpleTokens from '../../src/auth/tokens/simple-tokens.js';
import { WATCH_BYTES } from '../../src/base/client-limits.js';
import { availableMemoryBytes, forwardingConnections } from '../../src/base/process-limits.js';
import * as quotaRule from '../../src/base/quota-rule.js';
import { FLAG_TABLE, type FlagName } from '../../src/config/flags.js';
import * as validate from '../../src/config/validate.js';
import * as connectionBudget from '../../src/embed/connection-budget.js';
import * as httpServers from '../../src/embed/http-servers.js';
import * as pipelinedResponses from '../../src/embed/pipelined-responses.js';
import * as profiles from '../../src/http/profiles.js';
import * as requestBody from '../../src/http/request-body.js';
import * as lessor from '../../src/lease/lessor.js';
import * as log from '../../src/logging/rotating-file.js';
import * as mvcc from '../../src/mvcc/defaults.js';
import * as inspector from '../../src/mvcc/inspect/inspector.js';
import * as prefixes from '../../src/mvcc/inspect/prefixes.js';
import * as longReads from '../../src/mvcc/long-reads.js';
import * as hub from '../../src/mvcc/watch/hub.js';
import * as pass from '../../src/mvcc/watch/pass.js';
import * as compare from '../../src/server/kv/compare.js';
import * as responseRecords from '../../src/server/kv/response-records.js';
import * as leaseForwarding from '../../src/server/leases/lease-forwarding.js';
import * as membershipChanges from '../../src/server/membership/membership-changes.js';
import * as serverOptions from '../../src/server/options.js';
import * as replica from '../../src/server/replica.js';
import * as proposals from '../../src/server/replication/proposals.js';
import * as outgoingSnapshots from '../../src/server/snapshots/outgoing-snapshots.js';
import * as quota from '../../src/server/state/quota.js';
import * as requestDetails from '../../src/tracing/request-details.js';
import * as spanQueue from '../../src/tracing/span-queue.js';
import * as http2 from '../../src/transport/http2/limits.js';
import * as pingPolicy from '../../src/transport/http2/ping-policy.js';
import * as listener from '../../src/transport/listener.js';
import * as acceptor from '../../src/transport/tls/acceptor.js';
import * as chain from '../../src/transport/tls/chain.js';
import * as tlsFiles from '../../src/transport/tls/files.js';

export const count = (value: number): string => value.toLocaleString('en-US');
const seconds = (value: number): string => `${count(value)} s`;
export const time = (valueMs: number): string => seconds(valueMs / 1000);
const share = (bytes: number): string => `1/${availableMemoryBytes() / bytes} of the memory`;

/** Exact: in the largest unit that needs no more than a half. */
export function size(bytes: number): string {
  for (const [unit, power] of Object.entries({ GiB: 30, MiB: 20, KiB: 10 })) {
    const value = bytes / 2 ** power;
    if (value >= 1 && value < 1024 && Number.isInteger(2 * value)) return `${count(value)} ${unit}`;
  }
  return `${count(bytes)} bytes`;
}

export const flag = (name: FlagName): number => Number(FLAG_TABLE[name].defaultText);
const tickMs = flag('heartbeat-interval');
const timing = { tickMs, electionTicks: flag('election-timeout') / tickMs };

type Limit = readonly [what: string, limit: string, beyond: string];

export const LIMITS: Readonly<Record<string, readonly Limit[]>> = {
  Requests: [
    [
      'size of a request, `--max-request-bytes`',
      size(flag('max-request-bytes')),
      '`request is too large`',
    ],
    [
      'operations of a transaction, `--max-txn-ops`',
      count(flag('max-txn-ops')),
      '`too many operations`',
    ],
    [
      'keys that a transaction visits to compare many different ranges',
      count(compare.MAX_WALKED_KEYS),
      '`too many operations`',
    ],
    [
      'size of the store, `--quota-backend-bytes`',
      size(quota.DEFAULT_QUOTA_BYTES),
      '`database space exceeded`',
    ],
    [
      'memory of the key index, `--quota-memory-bytes`',
      `half of the memory above ${size(quota.RESERVED_MEMORY_BYTES)}, at least ${size(quota.LEAST_MEMORY_QUOTA_BYTES)}`,
      'puts are refused',
    ],
    ['size of a response', size(responseRecords.MAX_ANSWER_BYTES), 'refused'],
    [
      'records of all responses that are being read',
      count(responseRecords.MAX_TXN_READ_RECORDS),
      'refused',
    ],
    ['their size', share(responseRecords.MAX_TXN_READ_BYTES), 'refused'],
    ['long reads at a time', count(longReads.MAX_UNDER_WAY.value), 'others wait'],
    ['writes that wait', count(replica.MAX_WAITING_REQUESTS), 'refused'],
    ['their size, less with little memory', size(replica.MAX_WAITING_BYTES), 'refused'],
    [
      'committed entries that are not applied yet',
      count(proposals.MAX_UNAPPLIED_ENTRIES),
      'writes are refused',
    ],
    ['linearizable reads that wait', count(replica.MAX_WAITING_READS), 'refused'],
    [
      'time for a write or a linearizable read; grows with `--election-timeout`',
      time(serverOptions.requestTimeoutMs(timing as serverOptions.ServerOptions)),
      '`request timed out`',
    ],
  ],
  'Watches, leases and locks': [
    ['watches, `--max-watches`', count(flag('max-watches')), '`too many watches`'],
    [
      `their keys and ${size(WATCH_BYTES)} for each, \`--max-watch-bytes\`; at most 1/8 of the memory`,
      size(flag('max-watch-bytes')),
      '`too many watches`',
    ],
    [
      'leases, `--max-leases`; at most one for 4 KiB of the memory',
      count(flag('max-leases')),
      '`too many leases`',
    ],
    [
      'events of the past in one response',
      size(pass.MAX_BATCH_BYTES.value),
      'the next revision starts a new response',
    ],
    [
      'revisions of the past in one response',
      count(mvcc.withDefaults({}).watchBatchRevisions),
      'a new response',
    ],
    ['events of one past revision', count(pass.MAX_WATCHER_EVENTS), 'the watch ends'],
    [
      'their size, at most a quarter of the memory',
      size(mvcc.withDefaults({}).watchRevisionBytes),
      'the watch ends',
    ],
    ['watches that catch up at a time', count(hub.MAX_CATCHING_UP.value), 'others wait'],
    [
      'shortest TTL; grows with `--election-timeout`',
      seconds(serverOptions.minLeaseTtlSeconds(timing)),
      'a shorter one is raised',
    ],
    ['longest TTL', seconds(lessor.MAX_LEASE_TTL_SECONDS), '`too large lease TTL`'],
    [
      'renewals in one WebSocket frame that have to wait',
      count(leaseKeepAlive.MAX_QUEUED),
      '`too many requests`',
    ],
    [
      'different calls of `TimeToLive` that a follower has yet to forward, half of them for one connection; at most one for 8 KiB of the memory, at least 50,000',
      count(leaseForwarding.MAX_QUEUED),
      'refused',
    ],
    [
      'renewals in progress on all streams, half of them for one stream; at most one for 16 KiB of the memory',
      count(leaseKeepAlive.MAX_IN_PROGRESS.value),
      'flow control slows the stream down',
    ],
    [
      'connections of a follower for single lease requests; at most 1/16 of the open files, and one for 512 KiB of the memory',
      count(forwardingConnections(Number.POSITIVE_INFINITY)),
      'others wait',
    ],
    [
      'calls that wait for a lock or an election, `--max-waiting-locks`',
      count(flag('max-waiting-locks')),
      '`too many requests`',
    ],
    [
      'their names and values, `--max-waiting-lock-bytes`; at most 1/64 of the memory',
      size(flag('max-waiting-lock-bytes')),
      '`too many requests`',
    ],
    [
      'share of one connection in the watches, and of one address in those calls, `--max-client-percent`',
      `${flag('max-client-percent')}%`,
      'the same errors',
    ],
  ],
  'Users and quotas': [
    ['users, `--max-users`', count(flag('max-users')), '`too many users`'],
    ['roles, `--max-roles`', count(flag('max-roles')), '`too many roles`'],
    [
      'their records, `--max-auth-bytes`; at most 1/32 of the memory',
      size(flag('max-auth-bytes')),
      '`users and roles are too large`',
    ],
    ['name of a user or a role', size(auth.MAX_NAME_BYTES), 'refused'],
    ['password', size(passwordWork.MAX_PASSWORD_BYTES), 'refused'],
    [
      'different passwords that wait to be hashed or checked',
      count(passwordWork.MAX_WAITING),
      'refused',
    ],
    ['those of one address for one user', count(passwordChecks.MAX_GUESSES), 'refused'],
    [
      'memory of waiting logins, less with little memory',
      size(passwordChecks.MAX_WAITING_BYTES),
      'refused',
    ],
    ['time to hash or check one', time(passwordWork.MAX_TASK_MS), 'the call fails'],
    [
      'wrong passwords without a delay',
      count(loginThrottle.UNDELAYED_FAILURES),
      'logins are delayed',
    ],
    ['that delay', time(loginThrottle.MAX_PAUSE_MS), ''],
    [
      'different delayed logins of one source',
      count(loginThrottle.MAX_WAITING),
      '`too many requests`',
    ],
    ['simple tokens', count(simpleTokens.MAX_TOKENS), 'the longest unused ends'],
    ['JWT token', size(jwtTokens.MAX_TOKEN_LENGTH), 'refused'],
    [
      'messages of a stream before its permission is checked',
      `${count(accessLevels.MAX_EARLY_MESSAGES)}, or more within ${size(accessLevels.MAX_EARLY_BYTES)}`,
      '`too many requests`',
    ],
    ['quotas for prefixes, and for roles', count(quotaRule.MAX_RULES), 'ignored'],
    ['record of a quota', size(quotaRule.MAX_RULE_BYTES), 'ignored'],
  ],
  Connections: [
    ['open files that connections cannot use', count(connectionBudget.RESERVED_FILES), ''],
    [
      'connections of peers, and of probes; fewer with few open files',
      count(connectionBudget.MAX_SIDE_CONNECTIONS),
      'a silent one is replaced',
    ],
    [
      'further connections of peers, for single lease requests; fewer with few open files or little memory',
      count(forwardingConnections(Number.POSITIVE_INFINITY) - forwardingConnections(0)),
      'a silent one is replaced',
    ],
    ['time for the first bytes', time(listener.FIRST_BYTES_TIMEOUT_MS), 'closed'],
    ['time for a TLS handshake', time(acceptor.HANDSHAKE_TIMEOUT_MS), 'closed'],
    ['issuers tried for a certificate', count(chain.MAX_SIGNATURE_CHECKS), 'refused'],
    ['file of certificates, keys or revocations', size(tlsFiles.MAX_FILE_BYTES), 'refused'],
    ['time for the HTTP/2 preface', time(http2.DEFAULT_HTTP2_LIMITS.prefaceTimeoutMs), 'closed'],
    ['headers of a gRPC call', size(http2.DEFAULT_HTTP2_LIMITS.maxHeaderListBytes), 'refused'],
    [
      'memory for the open streams of a connection',
      size(http2.DEFAULT_HTTP2_LIMITS.maxOpenStreamBytes),
      'new streams are refused',
    ],
    [
      'its incomplete messages',
      size(http2.DEFAULT_HTTP2_LIMITS.maxPartialMessageBytes),
      'new ones are refused',
    ],
    [
      'its unread responses',
      size(http2.DEFAULT_HTTP2_LIMITS.maxQueuedResponseBytes),
      'streams wait, new ones are refused',
    ],
    [
      'memory for all connections',
      share(http2.DEFAULT_HTTP2_LIMITS.maxMemoryBytes),
      'calls wait or are refused',
    ],
    [
      'time in which a client reads nothing of a stream',
      time(http2.DEFAULT_HTTP2_LIMITS.slowStreamTimeoutMs),
      'the stream ends',
    ],
    ['the same for a connection', time(http2.DEFAULT_HTTP2_LIMITS.stalledWriteTimeoutMs), 'closed'],
    [
      'calls cancelled before their answer, at once',
      count(http2.DEFAULT_HTTP2_LIMITS.resetBurst),
      'closed',
    ],
    ['the same per second', count(http2.DEFAULT_HTTP2_LIMITS.resetsPerSecond), 'closed'],
    [
      'decompressed messages of a connection per second',
      size(http2.DEFAULT_HTTP2_LIMITS.unpackedBytesPerSecond),
      'refused',
    ],
    ['pings sooner than `--grpc-keepalive-min-time`', count(pingPolicy.MAX_STRIKES), 'closed'],
    ['headers of an HTTP/1.1 request', size(httpServers.MAX_HEAD_BYTES), 'refused'],
    ['time for the body of an HTTP request', time(requestBody.BODY_TIMEOUT_MS), 'closed'],
    ['pipelined HTTP/1.1 requests', count(pipelinedResponses.MAX_WAITING), 'closed'],
    [
      'streams of an HTTP/2 connection without gRPC',
      count(httpServers.MAX_PLAIN_HTTP2_STREAMS),
      'others wait',
    ],
  ],
  'Cluster and maintenance': [
    ['learners, `--max-learners`', count(flag('max-learners')), 'refused'],
    ['`--election-timeout`', time(validate.MAXIMUM_ELECTION_MS), 'no start'],
    ['changes of members that wait', count(membershipChanges.MAX_WAITING), '`too many requests`'],
    [
      'snapshots sent at a time to members that answer',
      count(outgoingSnapshots.MAX_CONCURRENT.value),
      'others wait',
    ],
    ['`snapshot save` at a time', count(snapshot.MAX_OPEN), 'others wait'],
    ['those that wait', count(snapshot.MAX_WAITING), '`too many requests`'],
    [
      'time without reading a snapshot while others wait',
      time(snapshot.PATIENCE_MS),
      'the call ends',
    ],
    ['wait for `defrag`', time(defragment.MAX_WAIT_MS), 'it answers and continues'],
  ],
  'Inspection and logs': [
    ['entries in a page of prefixes, search or history', count(inspect.MAX_LIMIT), 'next page'],
    ['names in such a page', size(prefixes.MAX_NAMES_BYTES), 'next page'],
    ['values in a page of history', size(inspect.MAX_HISTORY_BYTES), 'next page'],
    ['keys that one search examines', count(inspect.MAX_EXAMINED_KEYS), 'next page'],
    ['text to search for', size(inspect.MAX_SEARCH_BYTES), 'refused'],
    [
      'calls of `usage` and `history --prefix` that wait',
      count(inspector.MAX_WAITING_COUNTS),
      'refused',
    ],
    ['key in the audit log', size(auditChanges.MAX_KEY_BYTES), 'truncated'],
    ['changes in one line of it', count(auditChanges.MAX_CHANGES), 'left out'],
    [
      'log lines that wait for the output, and again for a rotation',
      size(log.MAXIMUM_BUFFER_BYTES),
      'dropped',
    ],
    ['key in a trace', size(requestDetails.MAX_KEY_BYTES), 'truncated'],
    ['spans that wait for the collector', count(spanQueue.MAX_WAITING), 'dropped'],
    ['CPU profile', seconds(profiles.MAX_SECONDS), 'refused'],
  ],
};
