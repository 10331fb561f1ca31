/**
 * Importing this removes the caller's settings for etcd and kvorum, such as ETCDCTL_API=3. They would change what
 * the programs print, or send them to the caller's own cluster. The variables that steer the tests stay.
 */
const SETTING =
  /^(?:ETCD(?:CTL|UTL)?_|KVORUM_(?:CALLER_|(?:INITIAL_)?(?:ROOT|ADMIN)_PASS|(?:NEXT|PRESENT)_PODS$)|(?:ALLOW_NONE_AUTHENTICATION|DAEMON_ARGS|GODEBUG|INVOCATION_ID|JOURNAL_STREAM|NOTIFY_SOCKET)$)/;

for (const name of Object.keys(process.env)) if (SETTING.test(name)) delete process.env[name];
