/** The one list of the commands of `kvorum`. Routing, help, completion and suggestions come from it. */
import { KVORUM as CLIENT } from './etcdctl/registry.js';
import type { Session } from './etcdctl/session.js';
import { ETCDUTL } from './etcdutl/registry.js';
import {
  type Command,
  type CommandEntry,
  type CommandGroup,
  commandsOf,
  isGroup,
  type Program,
  resolveName,
} from './framework/command.js';
import type { Terminal } from './framework/terminal.js';
import { PROXIES } from './proxy/registry.js';

/** What a command gets that needs neither a server nor a data directory. */
export interface LocalContext {
  readonly terminal: Terminal;
}

/** Who runs a command, and so which context it gets. */
type Running =
  // `etcdctl` is the small bundle, which starts fast. `client` is the same with all the code of the server.
  | ({ readonly runner: 'etcdctl' | 'client' } & CommandEntry<Session>)
  | ({ readonly runner: 'local' } & CommandEntry<LocalContext>)
  // These read the command line themselves. Their entries only describe them.
  | ({ readonly runner: 'etcdutl' | 'etcd' | 'resize' } & CommandEntry<never>);

export type Runner = Running['runner'];

export type KvorumCommand = Running & {
  /** Its lines in `kvorum help`, if it is among the first to know: the arguments, and what they do. */
  readonly firstUses?: Readonly<Record<string, string>>;
};

type Commands = Readonly<Record<string, KvorumCommand>>;

function entryIn<Context>(program: Program<Context>, name: string): CommandEntry<Context> {
  const entry = commandsOf(program)[name];
  if (entry === undefined) throw new TypeError(`${program.name} has no command ${name}`);
  return entry;
}

const ofClient = (name: string) => ({ ...entryIn(CLIENT, name), runner: 'etcdctl' }) as const;

const ofProgram = <Context>(runner: 'etcdutl' | 'etcd', program: Program<Context>, name: string) =>
  ({
    ...entryIn(program, name),
    runner,
    isAddition: true,
    globalOptions: program.globalOptions,
  }) as const;

/** The words after `snapshot`, and who runs each. Routing must know them without loading them. */
export const SNAPSHOT_COMMANDS: Readonly<Record<string, { readonly runner: Runner }>> = {
  save: { runner: 'etcdctl' },
  restore: { runner: 'etcdutl' },
  salvage: { runner: 'etcdutl' },
  status: { runner: 'etcdutl' },
};

const SNAPSHOT_SUMMARY = 'Saves, checks and restores snapshots';

async function loadSnapshot(): Promise<CommandGroup<never>> {
  const online = (await import('./etcdctl/commands/snapshot.js')).snapshot;
  const commands: Record<string, Command<never>> = { ...online.commands };
  const offline = (await import('./etcdutl/snapshot.js')).snapshot;
  for (const [name, command] of Object.entries(offline.commands)) {
    commands[name] = { ...command, isAddition: true, globalOptions: ETCDUTL.globalOptions };
  }
  return { summary: SNAPSHOT_SUMMARY, options: [], commands };
}

/** With `--data-dir`, it is etcdutl's. */
async function loadDefrag(): Promise<Command<Session>> {
  const online = (await import('./etcdctl/commands/defrag.js')).defrag;
  const offline = (await import('./etcdutl/defrag.js')).defrag;
  return { ...online, options: [...online.options, ...offline.options] };
}

async function loadCompletion(): Promise<Command<Session>> {
  const { completionCommand } = await import('./framework/completion-scripts.js');
  const { FLAG_NAMES } = await import('../config/index.js');
  return completionCommand(KVORUM, FLAG_NAMES);
}

/** The commands that kvorum adds to those of etcdctl, or changes, in the order of `kvorum help`. */
const OWN: Commands = {
  demo: {
    runner: 'local',
    summary: 'Runs three members with the web UI on this machine, until Ctrl-C',
    isAddition: true,
    globalOptions: [],
    load: async () => (await import('./demo/command.js')).demo,
    firstUses: { '': 'runs three members with the web UI, to try a fail-over' },
  },
  get: {
    ...ofClient('get'),
    firstUses: { KEY: 'reads a key; put, del and watch are as in etcdctl' },
  },
  status: { ...ofClient('status'), firstUses: { '': 'shows how a server is, and what to do' } },
  snapshot: {
    runner: 'client',
    summary: SNAPSHOT_SUMMARY,
    load: loadSnapshot,
    firstUses: {
      'save FILE': 'saves a backup',
      'restore FILE': 'makes a data directory of it, without a server',
    },
  },
  backup: {
    ...ofProgram('etcdutl', ETCDUTL, 'backup'),
    firstUses: { 'list URL': 'shows what --backup-url has saved; backup restore URL restores it' },
  },
  undo: {
    runner: 'client',
    summary: 'Puts keys back as they were, while the cluster runs',
    isAddition: true,
    load: async () => (await import('./transfer/commands.js')).undo,
    firstUses: { '--prefix P --at T': 'puts some keys back as they were, while the cluster runs' },
  },
  export: {
    runner: 'client',
    summary: 'Writes the keys of one revision as JSON Lines',
    isAddition: true,
    load: async () => (await import('./transfer/commands.js')).exportKeys,
    firstUses: { '--prefix P': 'writes keys as JSON Lines; import FILE reads them' },
  },
  import: {
    runner: 'client',
    summary: 'Writes the keys of a file of "export" or "get -w json"',
    isAddition: true,
    load: async () => (await import('./transfer/commands.js')).importKeys,
  },
  certs: {
    runner: 'local',
    summary: 'Makes and renews a CA and the certificates of members and clients',
    isAddition: true,
    globalOptions: [],
    load: async () => (await import('./certs/command.js')).certs,
    firstUses: { 'create NAME=IP …': 'makes the certificates of a cluster, and prints its flags' },
  },
  resize: {
    runner: 'resize',
    summary: 'Prepares a cluster for another --cluster-size',
    isAddition: true,
    globalOptions: [],
    load: async () => (await import('./resize.js')).RESIZE,
    firstUses: { 'SIZE [flags]': 'prepares a cluster for another --cluster-size' },
  },
  call: {
    runner: 'client',
    summary: 'Calls any method of the gRPC API, in JSON',
    isAddition: true,
    load: async () => (await import('./call.js')).call,
    firstUses: { "KV/Range '{…}'": 'calls any method of the API, in JSON' },
  },
  version: { ...ofClient('version'), firstUses: { '': 'shows the version' } },
  completion: { ...ofClient('completion'), runner: 'client', load: loadCompletion },
  defrag: { ...ofClient('defrag'), load: loadDefrag },
  help: { ...ofClient('help'), runner: 'client' },
  hashkv: ofProgram('etcdutl', ETCDUTL, 'hashkv'),
  migrate: ofProgram('etcdutl', ETCDUTL, 'migrate'),
  'reset-root-password': ofProgram('etcdutl', ETCDUTL, 'reset-root-password'),
  verify: ofProgram('etcdutl', ETCDUTL, 'verify'),
  gateway: ofProgram('etcd', PROXIES, 'gateway'),
  'grpc-proxy': ofProgram('etcd', PROXIES, 'grpc-proxy'),
};

/** Every command by its first word. */
export const COMMANDS: Commands = { ...OWN, ...clientCommands() };

function clientCommands(): Commands {
  const others = Object.entries(commandsOf(CLIENT)).filter(([name]) => !Object.hasOwn(OWN, name));
  return Object.fromEntries(others.map(([name, entry]) => [name, { ...entry, runner: 'etcdctl' }]));
}

/**
 * The command that `word` names. Only the commands of the small client may be abbreviated, so a new command never
 * changes what an abbreviation means.
 */
export function commandName(word: string): string | undefined {
  return Object.hasOwn(COMMANDS, word) ? word : resolveName(commandsOf(CLIENT), word);
}

function groupsOfHelp(): Program<never>['groups'] {
  const titleOf = (name: string) =>
    (CLIENT.groups.find(({ commands }) => name in commands) ?? CLIENT.groups.at(-1))?.title;
  return CLIENT.groups.map(({ title }) => ({
    title,
    commands: Object.fromEntries(
      Object.entries(COMMANDS).filter(([name]) => titleOf(name) === title),
    ),
  }));
}

/** The client that knows all commands. `routeOf` gives it only those to run that take a session. */
export const KVORUM: Program<Session> = {
  ...CLIENT,
  get groups() {
    return groupsOfHelp();
  },
};

/** The commands with the runner `local`. They have no global options. */
export function localProgram(): Program<LocalContext> {
  const commands: Record<string, CommandEntry<LocalContext>> = {};
  for (const [name, command] of Object.entries(COMMANDS)) {
    if (command.runner === 'local') commands[name] = command;
  }
  const groups = [{ title: 'Available Commands:', commands }];
  return { ...CLIENT, groups, globalOptions: [], optionsHint: undefined };
}

/** Every command of two words, such as `snapshot restore`. This loads all commands. */
export async function commandsOfGroups(): Promise<(readonly [group: string, word: string])[]> {
  const found: (readonly [string, string])[] = [];
  for (const [name, entry] of Object.entries<CommandEntry<never>>(COMMANDS)) {
    const loaded = await entry.load();
    if (!isGroup(loaded)) continue;
    for (const word of Object.keys(loaded.commands)) found.push([name, word]);
  }
  return found;
}
