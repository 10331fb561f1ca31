import { writeSync } from 'node:fs';
import type { Environment } from '../config/index.js';
import { ignoreSignals, ignoreSignalsAsClient } from '../daemon/signals.js';
import { writeOutput } from '../daemon/standard-output.js';
import type { Program } from './etcdctl/command.js';
import { GLOBAL_OPTIONS } from './etcdctl/global-options.js';
import { findCommandWord } from './framework/flag-words.js';
import type { Terminal } from './framework/terminal.js';
import {
  COMMANDS,
  commandName,
  KVORUM,
  localProgram,
  type Runner,
  SNAPSHOT_COMMANDS,
} from './kvorum-commands.js';

/** The exports of the `etcdctl` bundle, which is loaded only when a command needs it. */
export interface ClientProgram {
  runEtcdctl(argv: readonly string[], terminal: Terminal, program: Program): Promise<number>;
  readonly KVORUM: Program;
  processTerminal(): Terminal;
}

/** The program that a `kvorum` command line selects, with its arguments. Those of `unknown` end with the wrong word. */
export interface Route {
  readonly program: Runner | 'overview' | 'version' | 'unknown';
  readonly argv: readonly string[];
}

/** The server has these flags, too. */
const SHARED_FLAGS = ['max-request-bytes', 'discovery-srv', 'discovery-srv-name'];
/** Flags that only clients have. A command follows them, as in `kvorum --user=root get a`. */
const CLIENT_FLAGS = GLOBAL_OPTIONS.map(({ name }) => name).filter(
  (name) => !SHARED_FLAGS.includes(name),
);
const CLIENT_FLAG = new RegExp(`^(?:-w.*|--(?:${CLIENT_FLAGS.join('|')})(?:=.*)?)$`, 's');

/** Selects the program for a `kvorum` command line: flags alone start the server, a word is a command. */
export function routeOf(argv: readonly string[]): Route {
  const [first] = argv;
  // Among other flags, etcd's `-v` is accepted and has no effect.
  const isShortVersion = argv.length === 1 && (first === '-v' || first === '-V');
  if (first === 'version' || first === '--version' || isShortVersion) {
    return { program: 'version', argv: [] };
  }
  if (first === undefined || (first.startsWith('-') && !CLIENT_FLAG.test(first))) {
    return { program: 'etcd', argv };
  }
  const index = findCommandWord(argv, GLOBAL_OPTIONS);
  const word = argv[index];
  if (word === undefined) return { program: 'client', argv };
  const name = commandName(word);
  const runner = COMMANDS[name ?? '']?.runner;
  if (name === undefined || runner === undefined) return { program: 'unknown', argv: [word] };
  const rest = argv.toSpliced(index, 1);
  if (name === 'help') return routeOfHelp(rest);
  if (name === 'snapshot') return routeOfSnapshot(argv, index);
  if (name === 'defrag' && rest.some((argument) => /^--?data-dir\b/.test(argument))) {
    return { program: 'etcdutl', argv: argv.with(index, name) };
  }
  if (runner === 'resize') return { program: runner, argv: rest };
  return { program: runner, argv: runner === 'etcd' ? [name, ...rest] : argv };
}

function routeOfHelp(topic: readonly string[]): Route {
  const index = findCommandWord(topic, GLOBAL_OPTIONS);
  if (index < 0) return { program: 'overview', argv: [] };
  const route = routeOf([...topic.slice(index), '--help']);
  const isOfClient = route.program === 'etcdctl' || route.program === 'version';
  return isOfClient ? { program: 'client', argv: ['help', ...topic] } : route;
}

/** Flags may come before the second word: `snapshot -w json status a.db`. */
function routeOfSnapshot(argv: readonly string[], groupIndex: number): Route {
  const rest = argv.toSpliced(groupIndex, 1);
  const index = findCommandWord(rest, GLOBAL_OPTIONS);
  const word = rest[index];
  if (word === undefined) return { program: 'client', argv };
  const runner = SNAPSHOT_COMMANDS['save'.startsWith(word) ? 'save' : word]?.runner;
  if (runner === undefined) return { program: 'unknown', argv: ['snapshot', word] };
  return { program: runner, argv: runner === 'etcdutl' ? argv.with(groupIndex, 'snapshot') : argv };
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
  ignoreSignalsAsClient();
  const route = routeOf(commandLine);
  // The commands of etcd's old API, such as `ls`, are in no list.
  const mayBeOld = route.program === 'unknown' && environment.ETCDCTL_API === '2';
  const { program, argv }: Route = mayBeOld ? { program: 'etcdctl', argv: commandLine } : route;
  if (program === 'etcdctl' || program === 'client') {
    const client =
      program === 'etcdctl' ? loadClient() : { ...(await import('./etcdctl.js')), KVORUM };
    process.exit(await client.runEtcdctl(argv, client.processTerminal(), client.KVORUM));
  }
  if (program === 'local') process.exit(await runLocal(argv));
  if (program === 'resize')
    process.exit(await (await import('./resize.js')).runResize(argv, environment));
  if (program === 'etcdutl') {
    ignoreSignals();
    const { runEtcdutl } = await import('./etcdutl.js');
    const { processTerminal } = await import('./etcdctl.js');
    process.exit(await runEtcdutl(argv, processTerminal(), 'kvorum'));
  }
  if (program === 'etcd') return runServer(argv, environment);
  const { describeKvorum, overview } = await import('./overview.js');
  if (program === 'version') return writeOutput(`${describeKvorum()}\n`);
  const command = (await import('./own-command.js')).ownCommand(environment);
  if (program === 'overview') return writeOutput(overview(command));
  refuse(await (await import('./mistakes.js')).unknownCommand(argv, command), 1);
}

async function runLocal(argv: readonly string[]): Promise<number> {
  const { ProgramRun } = await import('./framework/program.js');
  const terminal = (await import('./etcdctl.js')).processTerminal();
  const run = new ProgramRun(localProgram(), { terminal, createContext: () => ({ terminal }) });
  return run.run(argv).then(
    () => 0,
    (error: unknown) => run.explain(error),
  );
}

async function runServer(argv: readonly string[], environment: Environment): Promise<void> {
  refuse(await (await import('./mistakes.js')).mistakenClientFlag(argv, CLIENT_FLAGS), 2);
  const isProxy = argv[0]?.startsWith('-') === false;
  if (!isProxy && argv.some((argument) => /^--?h(?:elp)?$/.test(argument))) {
    const command = (await import('./own-command.js')).ownCommand(environment);
    writeOutput(`${(await import('./overview.js')).overview(command)}\n`);
  }
  const { runEtcd } = await import('./etcd.js');
  const { isInteractiveStart, terminalReporter } = await import('./terminal-reporter.js');
  const isWatched = isInteractiveStart(argv, environment, process.stderr.isTTY === true);
  await runEtcd(argv, environment, isWatched ? terminalReporter(environment) : undefined);
}

/** Ends the process if there is a mistake to report. */
function refuse(mistake: string | undefined, exitCode: number): void {
  if (mistake === undefined) return;
  writeSync(2, mistake);
  process.exit(exitCode);
}
