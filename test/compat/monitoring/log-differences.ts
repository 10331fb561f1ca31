/** Where kvorum's log differs from the recording of etcd 3.7.1. */

/** Phrases that kvorum does not log, by the reason. */
export const ABSENT_PHRASES: Readonly<Record<string, readonly RegExp[]>> = {
  'there is no bbolt file, and a received database is converted instead of saved': [
    /^Opening (db file|bbolt db)/,
    /opened (backend db|snapshot backend)/,
    /old backend file/,
    /^Skipping snapshot backend/,
    /^saved database snapshot to disk/,
  ],
  'inner steps of the start, for which "start plan" and "starting etcd server" stand': [
    /^bootstrap/i,
    /^constructed a/i,
    /^newRaft/,
    /^configuring (peer|client) listeners/,
    /^resolved URL Host/,
    /^grpc service status changed/,
    /election tick/,
    /^notifying init daemon/,
  ],
  "the start or end of one of etcd's goroutines": [
    /^(starting|started|stopping|stopped) remote peer/,
    /HTTP pipelining/,
    /stream (reader|writer) with/,
    /^set message encoder/,
    /^cmux/,
    /^started to purge/,
    /^server has stopped; stopping/,
    /^stopping serving peer/,
  ],
  'inner steps between "applying snapshot" and "applied snapshot"': [
    /^restor(ing|ed) (\w+ store|cluster configuration)/,
    /old peers from network/,
    /peers from new cluster configuration/,
  ],
  'inner steps of sending a snapshot': [
    /snapshot to writer/,
    /sha256 checksum/,
    /inflight snapshot/,
  ],
  'kvorum has "starts to restore snapshot" and "restored snapshot" without the inner state of the log':
    [/^log \[committed=/, /lastterm: #\] restored snapshot/],
  'kvorum logs only the "failed to process Raft message" that follows it': [
    /^rejected Raft message from removed/,
  ],
  'the storage version changes in the same entry as the cluster version': [
    /differs from storage version/,
  ],
  'etcd reports its closed listeners as errors in each clean stop': [
    /^setting up serving from embedded/,
    /insecure grpc server due to error/,
  ],
  'late messages of an earlier term are normal, and may come by the thousand': [
    /message with lower term/,
  ],
  'etcd warns at each start, also without users': [/^simple token is not/],
  'after a forced start elsewhere, the data may be the only copy of some writes': [
    /^data-dir used by this member/,
  ],
};

/** Fields that kvorum lacks or writes in another format, by the reason. */
export const OTHER_FIELDS: Readonly<Record<string, readonly string[]>> = {
  "Go's runtime and build, bbolt, and the v2 API": [
    'go-version',
    'go-os',
    'go-arch',
    'git-sha',
    'max-cpu-set',
    'max-cpu-available',
    'meta-bucket-name-key',
    'v2-deprecation',
  ],
  'not known yet, and logged in a later line': ['member-initialized', 'local-address'],
  'may be secret': ['discovery-token', 'discovery-user'],
  'a list, as in all releases of kvorum': ['feature-gates'],
  'the log never looks into requests and responses': [
    'request content',
    'request count',
    'response count',
  ],
  'the size of the envelope, not of the database': [
    'incoming-snapshot-message-size',
    'incoming-snapshot-message-size-bytes',
  ],
};

/** kvorum has these, but a run need not show them: they depend on timing, or on systemd. */
export const OCCASIONAL_PHRASES: readonly RegExp[] = [
  /^failed to (reach the peer URL|get version|publish|process Raft|find remote peer)/,
  /^(closed|lost) TCP streaming/,
  /^rejected stream/,
  /^rejecting member add/,
  /^prober/,
  /^purged/,
  /^added new remote peer/,
  /leadership transfer(;| failed)/,
  /sends MsgTimeoutNow/,
  /received a Msg(Heartbeat|App) message/,
  /rejected Msg|rejection from|changed leader from/,
  /^successfully notified init/,
];
