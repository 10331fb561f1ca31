import { writeSync } from 'node:fs';
import type { Environment } from '../config/index.js';
import type { Program } from './etcdctl/command.js';
import type { Terminal } from './framework/terminal.js';
import { mistakenClientFlag, mistakenCommand } from './mistakes.js';
import { writeOutput } from './standard-output.js';

/** The exports of the `etcdctl` bundle, which is loaded only when a command needs it. */
export interface ClientProgram {
  runEtcdctl(argv: readonly string[], terminal: Terminal, program: Program): Promise<number>;
  readonly KVORUM: Program;
  processTerminal(): Terminal;
}

/** The program that a `kvorum` command line selects, with its arguments. */
export interface Route {
  readonly program: 'overview' | 'version' | 'call' | 'resize' | 'etcd' | 'etcdctl' | 'etcdutl';
  readonly argv: readonly string[];
}

/** Commands of the server program. */
const SERVER_COMMANDS: ReadonlySet<string> = new Set(['gateway', 'grpc-proxy']);
/** Commands that never need a server. */
const OFFLINE_COMMANDS: ReadonlySet<string> = new Set([
  'backup',
  'hashkv',
  'migrate',
  'reset-root-password',
  'verify',
]);
/** Commands with their own help, which the client's `help` command does not know. */
const OWN_HELP: ReadonlySet<string> = new Set([
  ...SERVER_COMMANDS,
  ...OFFLINE_COMMANDS,
  'call',
  'resize',
]);
/** Commands of the client that its own small bundle lacks. */
const TRANSFER_COMMANDS = ['undo', 'export', 'import'];
/** A line with one of these words gets the client with all commands, which starts more slowly. */
const NEEDS_ALL_COMMANDS: ReadonlySet<string> = new Set([
  ...TRANSFER_COMMANDS,
  'help',
  'completion',
]);
/** The subcommands of `snapshot`, and whether each works without a server. */
const SNAPSHOT_COMMANDS = new Map([
  ['save', false],
  ['status', true],
  ['restore', true],
  ['salvage', true],
]);
/** Flags that only clients have. A command follows them, as in `kvorum --user=root get a`. */
const CLIENT_FLAGS = [
  ...['endpoints', 'debug', 'write-out', 'hex', 'dial-timeout', 'command-timeout'],
  ...['keepalive-time', 'keepalive-timeout', 'max-recv-bytes', 'insecure-transport'],
  ...['insecure-discovery', 'insecure-skip-tls-verify', 'cert', 'key', 'cacert'],
  ...['auth-jwt-token', 'user', 'password'],
];
const CLIENT_FLAG = new RegExp(`^(?:-w.*|--(?:${CLIENT_FLAGS.join('|')})(?:=.*)?)$`, 's');

/** Selects the program for a `kvorum` command line: flags alone start the server, a word is a command. */
export function routeOf(argv: readonly string[]): Route {
  const [word, ...rest] = argv;
  if (word === 'help') {
    const [topic] = rest;
    if (topic === undefined) return { program: 'overview', argv: [] };
    if (OWN_HELP.has(topic)) return routeOf([...rest, '--help']);
  }
  if (word !== undefined && CLIENT_FLAG.test(word)) {
    const { program } = routeOf(withoutFormat(argv));
    return { program: program === 'etcdutl' ? program : 'etcdctl', argv };
  }
  if (word === 'version' || word === '--version') return { program: 'version', argv: [] };
  // Among other flags, etcd's `-v` is accepted and has no effect.
  if (argv.length === 1 && (word === '-v' || word === '-V'))
    return { program: 'version', argv: [] };
  if (word === 'call') return { program: 'call', argv };
  if (word === 'resize') return { program: 'resize', argv: rest };
  if (word === undefined || word.startsWith('-') || SERVER_COMMANDS.has(word)) {
    return { program: 'etcd', argv };
  }
  const isOffline =
    OFFLINE_COMMANDS.has(word) ||
    (word === 'snapshot' && isOfflineSnapshot(rest)) ||
    (word === 'defrag' && rest.some((argument) => /^--?data-dir\b/.test(argument)));
  return { program: isOffline ? 'etcdutl' : 'etcdctl', argv };
}

/** The command line without `-w json`, the only client flag that offline commands accept too. */
function withoutFormat(argv: readonly string[]): readonly string[] {
  const [word = '', ...rest] = argv;
  if (/^(?:-w|--write-out)$/.test(word)) return rest.slice(1);
  return /^(?:-w|--write-out=)./.test(word) ? rest : [];
}

/** Flags may come before the command: `snapshot -w json status a.db`. */
function isOfflineSnapshot(argv: readonly string[]): boolean {
  const command = argv.find((argument) => SNAPSHOT_COMMANDS.has(argument));
  return command !== undefined && SNAPSHOT_COMMANDS.get(command) === true;
}

/**
 * The `kvorum` program: etcd, etcdctl and etcdutl under one name. The name does not conflict with an etcd
 * that is installed on the same machine.
 */
export async function runKvorum(
  commandLine: readonly string[],
  environment: Environment,
  loadClient: () => ClientProgram,
): Promise<void> {
  const { program, argv } = routeOf(commandLine);
  if (program === 'etcdctl') {
    const needsAll = argv.some((word) => NEEDS_ALL_COMMANDS.has(word));
    const { KVORUM, processTerminal, runEtcdctl } = needsAll
      ? await loadWholeClient()
      : loadClient();
    const others = {
      words: [...OWN_HELP, ...TRANSFER_COMMANDS],
      ofSnapshot: [...SNAPSHOT_COMMANDS.keys()],
    };
    refuse(await mistakenCommand(argv, KVORUM, others), 1);
    process.exit(await runEtcdctl(argv, processTerminal(), KVORUM));
  }
  if (program === 'call') {
    const { processTerminal, runEtcdctl } = await import('./etcdctl.js');
    const { CALL } = await import('./call.js');
    process.exit(await runEtcdctl(argv, processTerminal(), CALL));
  }
  if (program === 'resize')
    process.exit(await (await import('./resize.js')).runResize(argv, environment));
  if (program === 'etcdutl') {
    (await import('./signals.js')).ignoreSignals();
    const { runEtcdutl } = await import('./etcdutl.js');
    const { processTerminal } = await import('./etcdctl.js');
    process.exit(await runEtcdutl(argv, processTerminal(), 'kvorum'));
  }
  const { describeKvorum, OVERVIEW } = await import('./overview.js');
  if (program === 'overview') writeOutput(`${describeKvorum()}\n\n${OVERVIEW}`);
  else if (program === 'version') writeOutput(`${describeKvorum()}\n`);
  else {
    refuse(await mistakenClientFlag(argv, CLIENT_FLAGS), 2);
    const isHelp =
      !SERVER_COMMANDS.has(argv[0] ?? '') &&
      argv.some((argument) => /^--?h(?:elp)?$/.test(argument));
    if (isHelp) writeOutput(`${describeKvorum()}\n\n${OVERVIEW}\n`);
    const { runEtcd } = await import('./etcd.js');
    const { isInteractiveStart, terminalReporter } = await import('./terminal-reporter.js');
    const isWatched = isInteractiveStart(argv, environment, process.stderr.isTTY === true);
    await runEtcd(argv, environment, isWatched ? terminalReporter(environment) : undefined);
  }
}

async function loadWholeClient(): Promise<ClientProgram> {
  const { KVORUM_WITH_TRANSFER } = await import('./transfer/program.js');
  return { ...(await import('./etcdctl.js')), KVORUM: KVORUM_WITH_TRANSFER };
}

/** Ends the process if there is a mistake to report. */
function refuse(mistake: string | undefined, exitCode: number): void {
  if (mistake === undefined) return;
  writeSync(2, mistake);
  process.exit(exitCode);
}
