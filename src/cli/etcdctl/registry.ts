import { HELP } from '../framework/command.js';
import type { CommandEntry, Program } from './command.js';
import { GLOBAL_OPTIONS } from './global-options.js';

type Entries = Readonly<Record<string, CommandEntry>>;

const KEY_VALUE: Entries = {
  get: {
    summary: 'Reads a key or a range of keys',
    load: async () => (await import('./commands/get.js')).get,
  },
  put: { summary: 'Writes a key', load: async () => (await import('./commands/put.js')).put },
  del: {
    summary: 'Deletes a key or a range of keys',
    load: async () => (await import('./commands/del.js')).del,
  },
  txn: {
    summary: 'Runs conditions and operations as one transaction',
    load: async () => (await import('./commands/txn.js')).txn,
  },
  watch: {
    summary: 'Shows changes as they happen',
    load: async () => (await import('./commands/watch.js')).watch,
  },
  lease: {
    summary: 'Grants, renews, lists and revokes leases',
    load: async () => (await import('./commands/lease.js')).lease,
  },
  compaction: {
    summary: 'Deletes the history before a revision',
    load: async () => (await import('./commands/compaction.js')).compaction,
  },
  history: {
    summary: 'Shows the versions of a key',
    isAddition: true,
    load: async () => (await import('./commands/history.js')).history,
  },
  usage: {
    summary: 'Shows which keys use the most space',
    isAddition: true,
    load: async () => (await import('./commands/usage.js')).usage,
  },
};

const CLUSTER_MAINTENANCE: Entries = {
  member: {
    summary: 'Lists, adds, removes, updates and promotes members',
    load: async () => (await import('./commands/member.js')).member,
  },
  endpoint: {
    summary: 'Shows health, status and hash of servers',
    load: async () => (await import('./commands/endpoint.js')).endpoint,
  },
  alarm: {
    summary: 'Lists and clears alarms',
    load: async () => (await import('./commands/alarm.js')).alarm,
  },
  quota: {
    summary: 'Limits the data and writes of prefixes and roles',
    isAddition: true,
    load: async () => (await import('./commands/quota.js')).quota,
  },
  defrag: {
    summary: 'Frees disk space',
    load: async () => (await import('./commands/defrag.js')).defrag,
  },
  snapshot: {
    summary: 'Saves backups',
    load: async () => (await import('./commands/snapshot.js')).snapshot,
  },
  'move-leader': {
    summary: 'Transfers the leadership to another member',
    load: async () => (await import('./commands/move-leader.js')).moveLeader,
  },
  downgrade: {
    summary: 'Prepares the cluster for a downgrade',
    load: async () => (await import('./commands/downgrade.js')).downgrade,
  },
};

const CONCURRENCY: Entries = {
  lock: {
    summary: 'Holds a named lock',
    load: async () => (await import('./commands/lock.js')).lock,
  },
  elect: {
    summary: 'Takes part in an election, or watches it',
    load: async () => (await import('./commands/elect.js')).elect,
  },
};

const AUTHENTICATION: Entries = {
  auth: {
    summary: 'Enables and disables authentication',
    load: async () => (await import('./commands/auth.js')).auth,
  },
  user: {
    summary: 'Adds, changes, shows and removes users',
    load: async () => (await import('./commands/user.js')).user,
  },
  role: {
    summary: 'Adds, changes, shows and removes roles',
    load: async () => (await import('./commands/role.js')).role,
  },
};

const UTILITY: Entries = {
  check: {
    summary: 'Measures how a cluster performs',
    load: async () => (await import('./commands/check.js')).check,
  },
  help: HELP,
  'make-mirror': {
    summary: 'Copies keys to another cluster as they change',
    load: async () => (await import('./commands/make-mirror.js')).makeMirror,
  },
  options: {
    summary: 'Shows the options that all commands have',
    load: async () => (await import('./commands/options-command.js')).options,
  },
  version: {
    summary: 'Shows the version of etcdctl',
    load: async () => (await import('./commands/version.js')).version,
  },
};

const OF_KVORUM: Entries = {
  status: {
    summary: 'Shows the leader, versions and sizes',
    isAddition: true,
    load: async () => (await import('./commands/status.js')).status,
  },
};

function clientProgram(name: string, ...additions: Program['groups']): Program {
  const completion: CommandEntry = {
    summary: 'Writes a completion script for a shell',
    load: async () =>
      (await import('../framework/completion-scripts.js')).completionCommand(program),
  };
  const program: Program = {
    name,
    summary: 'A command-line client for etcd-v3 servers.',
    groups: [
      { title: 'Key-value commands', commands: KEY_VALUE },
      { title: 'Cluster maintenance commands', commands: CLUSTER_MAINTENANCE },
      { title: 'Concurrency commands', commands: CONCURRENCY },
      { title: 'Authentication commands', commands: AUTHENTICATION },
      { title: 'Utility commands', commands: { ...UTILITY, completion } },
      ...additions,
    ],
    globalOptions: GLOBAL_OPTIONS,
    optionsHint:
      `Use "${name} options" for a list of global command-line options ` +
      '(applies to all commands).\n',
    describes: true,
  };
  return program;
}

/** The program `etcdctl`. */
export const ETCDCTL = clientProgram('etcdctl');

/** The commands of `kvorum` that the small bundle runs. ../kvorum-commands.ts lists all. */
export const KVORUM = clientProgram('kvorum', {
  title: 'Additional commands of kvorum',
  commands: OF_KVORUM,
});
