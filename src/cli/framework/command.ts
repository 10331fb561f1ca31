import { badArguments } from './exit.js';
import type { OptionSpec, OptionValues } from './options.js';

export interface Invocation {
  /** Positional arguments, including those after `--`. */
  readonly arguments: readonly string[];
  /** The arguments after `--`; undefined if there is no `--`. */
  readonly afterSeparator: readonly string[] | undefined;
  readonly options: OptionValues;
}

/** @throws CommandError with `complaint` unless there is exactly one argument */
export function onlyArgument(invocation: Invocation, complaint: string): string {
  const [argument, ...more] = invocation.arguments;
  if (argument === undefined || more.length > 0) throw badArguments(complaint);
  return argument;
}

/** One command, for example `get` or `lease grant`. The program provides the `Context`. */
export interface Command<Context> {
  /** The command's words and arguments, as the help shows them after the program's name. */
  readonly usage: string;
  readonly summary: string;
  readonly options: readonly OptionSpec[];
  /** Lines of examples or explanations, shown by its help. */
  readonly examples?: string;
  /** Whether etcd does not have it. */
  readonly isAddition?: boolean;
  /** In place of the program's, if another program runs it. */
  readonly globalOptions?: readonly OptionSpec[];
  run(context: Context, invocation: Invocation): Promise<void>;
}

/** Commands with the same first word, for example `lease`. */
export interface CommandGroup<Context> {
  readonly summary: string;
  /** Options of all commands in the group. */
  readonly options: readonly OptionSpec[];
  readonly examples?: string;
  readonly commands: Readonly<Record<string, Command<Context>>>;
  /** Commands that older releases of etcd have here, and the command that does the same now. */
  readonly moved?: Readonly<Record<string, string>>;
}

export function isGroup<Context>(
  entry: Command<Context> | CommandGroup<Context>,
): entry is CommandGroup<Context> {
  return 'commands' in entry;
}

/** A command by its first word. It is loaded only when it is called, to keep the start fast. */
export interface CommandEntry<Context> {
  readonly summary: string;
  /** Whether etcd does not have it. */
  readonly isAddition?: boolean;
  /** In place of the program's, if another program runs it. */
  readonly globalOptions?: readonly OptionSpec[];
  load(): Promise<Command<Context> | CommandGroup<Context>>;
}

/** The entry of a command that is loaded already. */
export function entryOf<Context>(command: Command<Context>): CommandEntry<Context> {
  return { ...command, load: async () => command };
}

/** Lists `help` in a program. It never runs: `ProgramRun` reads `help x` as `x --help`. */
export const HELP = entryOf<unknown>({
  usage: 'help [command]',
  summary: 'Help about any command',
  options: [],
  run: async () => {},
});

/** The definition of a program: its commands in groups with titles, and its options. */
export interface Program<Context> {
  readonly name: string;
  readonly summary: string;
  readonly groups: readonly {
    readonly title: string;
    readonly commands: Readonly<Record<string, CommandEntry<Context>>>;
  }[];
  /** Options that every command has. */
  readonly globalOptions: readonly OptionSpec[];
  /** Shown at the end of each help page instead of the global options. */
  readonly optionsHint: string | undefined;
  /** Whether the help of a command starts with its description; otherwise it starts with the usage. */
  readonly describes: boolean;
}

/** The same program under another name. */
export function renamed<Context>(program: Program<Context>, name: string): Program<Context> {
  if (name === program.name) return program;
  return { ...program, name, optionsHint: program.optionsHint?.replace(program.name, name) };
}

/** All commands of a program by their first words. */
export function commandsOf<Context>(
  program: Program<Context>,
): Readonly<Record<string, CommandEntry<Context>>> {
  return Object.assign({}, ...program.groups.map(({ commands }) => commands));
}

/**
 * The command with exactly this name, or the only one that starts with it. Abbreviations of etcd's commands stay valid:
 * our additions count only if none of etcd's matches.
 */
export function resolveName(
  commands: Readonly<Record<string, Pick<CommandEntry<unknown>, 'isAddition'>>>,
  word: string,
): string | undefined {
  if (Object.hasOwn(commands, word)) return word;
  const matches = Object.keys(commands).filter((name) => name.startsWith(word));
  const ofEtcd = matches.filter((name) => commands[name]?.isAddition !== true);
  const [match, ...others] = ofEtcd.length > 0 ? ofEtcd : matches;
  return others.length === 0 ? match : undefined;
}
