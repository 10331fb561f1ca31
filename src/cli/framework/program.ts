import { goQuote } from '../../base/go/text.js';
import { findPositional, parseArguments, UsageError } from './arguments.js';
import {
  type Command,
  type CommandGroup,
  commandsOf,
  type Invocation,
  isGroup,
  type Program,
  resolveName,
} from './command.js';
import { CommandError, EXIT } from './exit.js';
import { booleanOption, type OptionSpec } from './options.js';
import type { Terminal } from './terminal.js';

const HELP_OPTION = booleanOption('help', 'show this help', 'h');
const VERSION_OPTION = booleanOption('version', 'show the version');

/** The selected command with its remaining words. */
export interface Selection<Context> {
  readonly command: Command<Context>;
  /** Options that all commands of its group have. */
  readonly shared: readonly OptionSpec[];
  readonly options: readonly OptionSpec[];
  readonly rest: readonly string[];
}

function without(argv: readonly string[], index: number): string[] {
  return argv.filter((_, position) => position !== index);
}

/** Selects and runs a command of a program. */
export class ProgramRun<Context> {
  readonly #program: Program<Context>;
  readonly #terminal: Pick<Terminal, 'write' | 'writeError'>;
  readonly #baseOptions: readonly OptionSpec[];
  /** The help of the group that was called without one of its commands. */
  #groupUsage: string | undefined;

  constructor(program: Program<Context>, terminal: Pick<Terminal, 'write' | 'writeError'>) {
    this.#program = program;
    this.#terminal = terminal;
    this.#baseOptions = [HELP_OPTION, ...program.globalOptions];
  }

  /**
   * Finds the command. Returns undefined if only help or the version was requested, which has been printed.
   * @throws CommandError
   */
  async select(argv: readonly string[]): Promise<Selection<Context> | undefined> {
    const base = this.#baseOptions;
    const index = findPositional(argv, 0, base);
    const word = argv[index];
    if (index < 0 || word === undefined) return this.#withoutCommand(argv);
    if (word === 'help') return this.#help(without(argv, index));
    const commands = commandsOf(this.#program);
    const name = resolveName({ ...commands, help: {} }, word);
    if (name === 'help') return this.#help(without(argv, index));
    const entry = name === undefined ? undefined : commands[name];
    if (name === undefined || entry === undefined) throw await this.#unknownCommand(word);
    const loaded = await entry.load();
    const rest = without(argv, index);
    if (!isGroup(loaded)) {
      return { command: loaded, shared: [], options: [...base, ...loaded.options], rest };
    }
    const shared = [...base, ...loaded.options];
    const next = findPositional(rest, index, shared);
    const innerWord = rest[next];
    if (innerWord === undefined) return this.#withoutSubcommand(name, loaded, rest);
    const inner = resolveName(loaded.commands, innerWord);
    const command = inner === undefined ? undefined : loaded.commands[inner];
    if (command === undefined) {
      const error = await this.#unknownSubcommand(name, loaded, innerWord);
      // Without a file, a command that has moved has nothing to do: as in etcdctl, that is help.
      const others = without(rest, next);
      const isMoved = Object.hasOwn(loaded.moved ?? {}, innerWord);
      if (!isMoved || others.includes('--') || findPositional(others, 0, shared) >= 0) throw error;
      await this.#withoutSubcommand(name, loaded, others);
      this.#terminal.writeError(`${error.message}\n`);
      return undefined;
    }
    const options = [...shared, ...command.options];
    return { command, shared: loaded.options, options, rest: without(rest, next) };
  }

  /** Runs the selected command or shows its help. */
  async run(
    { command, shared, options, rest }: Selection<Context>,
    fromEnvironment: ReadonlyMap<string, string>,
    createContext: (invocation: Invocation) => Context,
  ): Promise<void> {
    const invocation = parseArguments(rest, options, fromEnvironment);
    if (invocation.options.boolean('help')) {
      const { commandHelp } = await import('./help.js');
      this.#terminal.write(commandHelp(this.#program, command, shared));
      return;
    }
    await command.run(createContext(invocation), invocation);
  }

  /** Prints an error and, if the command line is wrong, the usage; returns the exit code. */
  async explain(error: unknown, selection: Selection<Context> | undefined): Promise<number> {
    const message = error instanceof Error ? error.message : String(error);
    if (message !== '') this.#terminal.writeError(`Error: ${message}\n`);
    if (error instanceof UsageError) {
      const { commandUsage, programUsage } = await import('./help.js');
      const usage =
        selection === undefined
          ? (this.#groupUsage ?? programUsage(this.#program))
          : commandUsage(this.#program, selection.command, selection.shared);
      this.#terminal.writeError(`${usage}\n`);
    }
    return error instanceof CommandError ? error.exitCode : EXIT.error;
  }

  async #withoutCommand(argv: readonly string[]): Promise<Selection<Context> | undefined> {
    const { options } = parseArguments(argv, [VERSION_OPTION, ...this.#baseOptions]);
    if (!options.boolean('version')) return this.#help([]);
    const loaded = await commandsOf(this.#program).version?.load();
    if (loaded === undefined || isGroup(loaded)) return undefined;
    return { command: loaded, shared: [], options: this.#baseOptions, rest: [] };
  }

  /** Shows the help of a group of commands. Throws UsageError if there are flags that only a command could have. */
  async #withoutSubcommand(
    name: string,
    group: CommandGroup<Context>,
    rest: readonly string[],
  ): Promise<undefined> {
    const { groupHelp } = await import('./help.js');
    const help = groupHelp(this.#program, name, group);
    this.#groupUsage = help;
    parseArguments(rest, [...this.#baseOptions, ...group.options]);
    this.#terminal.write(help);
    return undefined;
  }

  /** Shows the help of the program or of the command in `words`. */
  async #help(words: readonly string[]): Promise<undefined> {
    const { programHelp, programUsage } = await import('./help.js');
    if (words.every((word) => word.startsWith('-'))) {
      this.#terminal.write(programHelp(this.#program));
      return undefined;
    }
    try {
      const selection = await this.select(words);
      if (selection === undefined) return undefined;
      const { commandHelp } = await import('./help.js');
      this.#terminal.write(commandHelp(this.#program, selection.command, selection.shared));
    } catch {
      const topic = words.map((word) => `\`${word}\``).join(' ');
      this.#terminal.writeError(`Unknown help topic [${topic}]\n${programUsage(this.#program)}`);
    }
    return undefined;
  }

  #unknownCommand(word: string): Promise<CommandError> {
    return unknownCommand(this.#program.name, Object.keys(commandsOf(this.#program)), word);
  }

  /** etcdctl shows the help of the group and reports success: a script would believe that its command has run. */
  async #unknownSubcommand(
    name: string,
    { commands, moved = {} }: CommandGroup<Context>,
    word: string,
  ): Promise<CommandError> {
    const group = `${this.#program.name} ${name}`;
    const place = Object.hasOwn(moved, word) ? moved[word] : undefined;
    if (place === undefined) return unknownCommand(group, Object.keys(commands), word);
    return new CommandError(EXIT.error, `"${group} ${word}" is now "${place}"`);
  }
}

/** The error for `word`, which is none of the commands of `owner`. */
async function unknownCommand(
  owner: string,
  names: readonly string[],
  word: string,
): Promise<CommandError> {
  const { suggestions } = await import('./help.js');
  const similar = suggestions(names, word).map((found) => `\t${found}\n`);
  const hint = similar.length === 0 ? '' : `\nDid you mean this?\n${similar.join('')}\n`;
  const message = `unknown command ${goQuote(word)} for "${owner}"\n`;
  return new CommandError(EXIT.error, `${message}${hint}Run '${owner} --help' for usage.`);
}
