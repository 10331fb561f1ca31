/** Runs a program as a tree of commander's commands, which grows along the words that are typed. */

import type { ErrorOptions, ParseOptionsResult } from 'commander';
import { asError } from '../../base/errors.js';
import { goQuote } from '../../base/go/text.js';
import { messageOf, wordSystemErrors } from '../../base/system-errors.js';
import { PflagCommand, UsageError } from './arguments.js';
import {
  type Command,
  type CommandEntry,
  type CommandGroup,
  commandsOf,
  entryOf,
  isGroup,
  type Program,
  resolveName,
} from './command.js';
import { CommandError, EXIT } from './exit.js';
import { findCommandWord, helpOption, withoutFlags } from './flag-words.js';
import { cobraLayout } from './help.js';
import { booleanOption, type OptionSpec, type OptionValues } from './options.js';
import type { Terminal } from './terminal.js';

/** What a program needs from its surroundings. */
export interface Host<Context> {
  readonly terminal: Pick<Terminal, 'write' | 'writeError'>;
  /** The environment's value for a global option, or for one of a group. */
  variableOf?(optionName: string): string | undefined;
  /** Runs a command that has moved to another program. Without this, such a command fails. */
  readonly runMoved?: ((argv: readonly string[]) => Promise<void>) | undefined;
  /** `inherited` are the global options and those of the command's group. */
  createContext(options: OptionValues, inherited: readonly OptionSpec[]): Context;
}

const VERSION_OPTION = booleanOption('version', 'show the version');

/** The program, a group or a command. It has only a name and a summary until it is selected. */
class CommandNode<Context> extends PflagCommand {
  readonly #program: Program<Context>;
  readonly #host: Host<Context>;
  readonly #entries: Record<string, CommandEntry<Context>> = {};
  #inherited: readonly OptionSpec[];
  /** At most one of these two is set; none for the program itself. */
  #group: CommandGroup<Context> | undefined;
  #command: Command<Context> | undefined;
  #child: CommandNode<Context> | undefined;

  constructor(program: Program<Context>, host: Host<Context>, name: string) {
    super(name);
    this.#program = program;
    this.#host = host;
    this.#inherited = program.globalOptions;
  }

  static rootOf<Context>(program: Program<Context>, host: Host<Context>): CommandNode<Context> {
    const root = new CommandNode(program, host, program.name).description(program.summary);
    for (const { title, commands } of program.groups) {
      for (const [name, entry] of Object.entries(commands)) root.#add(title, name, entry);
    }
    return root;
  }

  /** The usage of the last command that the line has named. */
  selectedUsage(): string {
    return this.#child?.selectedUsage() ?? this.#usageText();
  }

  /** As in cobra, flags may stand before their command, and a command may be abbreviated. */
  override parseOptions(argv: string[]): ParseOptionsResult {
    const index = this.#command === undefined ? findCommandWord(argv, this.#inherited) : -1;
    const word = argv[index];
    if (word === undefined) return this.#parseOwnFlags(argv);
    const rest = argv.toSpliced(index, 1);
    const { moved = {} } = this.#group ?? {};
    if (!Object.hasOwn(moved, word)) {
      return { operands: [resolveName(this.#entries, word) ?? word], unknown: rest };
    }
    const notice = `"${this.#path} ${word}" is now "${moved[word]}"`;
    if (withoutFlags(rest, [helpOption(''), ...this.#inherited]).length > 0) {
      const { runMoved, terminal } = this.#host;
      if (runMoved === undefined) throw new CommandError(EXIT.error, notice);
      terminal.writeError(`Warning: ${notice}\n`);
      // Scripts give all their commands the flags for connecting, which the other program lacks.
      const unused = this.#inherited.filter(({ name }) => name !== 'write-out');
      this.action(() => runMoved([this.name(), word, ...withoutFlags(rest, unused)]));
      return { operands: [], unknown: [] };
    }
    // Without a file, a command that has moved has nothing to do: as in etcdctl, that is help.
    this.hook('postAction', () => this.#host.terminal.writeError(`${notice}\n`));
    return this.#parseOwnFlags(rest);
  }

  /** In a group, etcdctl reports success for an unknown word: a script would think it has run. */
  override error(message: string, options: ErrorOptions = {}): never {
    if (options.code !== 'commander.unknownCommand') return super.error(message, options);
    const [word = ''] = this.args;
    const similar = /\(Did you mean (?:one of )?(.*)\?\)$/.exec(message)?.[1]?.split(', ') ?? [];
    const meant = Object.keys(this.#entries)
      .filter((name) => similar.includes(name) || name.startsWith(word))
      .map((name) => `\t${name}\n`);
    const hint = meant.length === 0 ? '' : `\nDid you mean this?\n${meant.join('')}\n`;
    const unknown = `unknown command ${goQuote(word)} for "${this.#path}"`;
    throw new CommandError(EXIT.error, `${unknown}\n${hint}Run '${this.#path} --help' for usage.`);
  }

  /** For example `etcdctl lease grant`. */
  get #path(): string {
    return this.parent instanceof CommandNode ? `${this.parent.#path} ${this.name()}` : this.name();
  }

  #add(title: string, name: string, entry: CommandEntry<Context>): void {
    const child = new CommandNode(this.#program, this.#host, name);
    this.#entries[name] = entry;
    this.usage('[command]').addCommand(child.summary(entry.summary).helpGroup(title));
    this.hook('preSubcommand', (_, selected) =>
      selected === child ? this.#load(child, entry) : undefined,
    );
  }

  async #load(child: CommandNode<Context>, entry: CommandEntry<Context>): Promise<void> {
    const loaded = await entry.load();
    this.#child = child.description(loaded.summary);
    if (isGroup(loaded)) {
      child.#group = loaded;
      child.#inherited = [...this.#inherited, ...loaded.options];
      for (const [name, command] of Object.entries(loaded.commands)) {
        child.#add('Available Commands:', name, entryOf(command));
      }
    } else {
      child.#command = loaded;
      child.#inherited = this.#inherited;
      child.usage(`${this.#program.name} ${loaded.usage} [flags]`.replace(`${child.#path} `, ''));
    }
  }

  /** No further word names a command, so this one gets its flags and its action. */
  #parseOwnFlags(argv: string[]): ParseOptionsResult {
    const isRoot = this.parent === null;
    const hasHint = this.#program.optionsHint !== undefined;
    this.addFlag(helpOption(this.name())).hideHelp(isRoot && hasHint);
    if (isRoot) this.addFlag(VERSION_OPTION).hideHelp();
    for (const spec of this.#command?.options ?? []) this.addFlag(spec);
    for (const spec of this.#inherited) {
      const flag = this.addFlag(spec, this.#host.variableOf?.(spec.name));
      if (!this.#program.globalOptions.includes(spec)) continue;
      flag.hideHelp(hasHint).helpGroup(isRoot ? 'Flags:' : 'Global Flags:');
    }
    this.action(() => this.#act());
    const parsed = super.parseOptions(argv);
    // A word after `--` names no command.
    return this.#command === undefined ? { ...parsed, operands: [] } : parsed;
  }

  async #act(): Promise<void> {
    const invocation = this.invocation();
    const { options } = invocation;
    const wantsHelp = options.boolean('help');
    if (!wantsHelp && this.#command !== undefined) {
      await this.#command.run(this.#host.createContext(options, this.#inherited), invocation);
    } else if (!wantsHelp && this.parent === null && options.boolean('version')) {
      await CommandNode.rootOf(this.#program, this.#host).parseAsync(['version'], { from: 'user' });
    } else {
      const { describes, optionsHint = '' } = this.#program;
      const head = describes ? `${this.description()}\n\n` : '';
      this.#host.terminal.write(`${head}${this.#usageText()}${optionsHint}`);
    }
  }

  #usageText(): string {
    // By default commander asks Node's standard output, which would open it as a stream.
    this.configureOutput({ getOutHasColors: () => true, getOutHelpWidth: () => Infinity });
    const { examples } = this.#command ?? this.#group ?? {};
    return this.configureHelp(cobraLayout(examples)).helpInformation();
  }
}

/** One run of a program. */
export class ProgramRun<Context> {
  readonly #program: Program<Context>;
  readonly #host: Host<Context>;
  readonly #root: CommandNode<Context>;

  constructor(program: Program<Context>, host: Host<Context>) {
    this.#program = program;
    this.#host = host;
    this.#root = CommandNode.rootOf(program, host);
  }

  /**
   * Runs the command that `argv` names, or shows its help.
   * @throws what the command throws; a CommandError if the line is wrong
   */
  async run(argv: readonly string[]): Promise<void> {
    const index = findCommandWord(argv, this.#program.globalOptions);
    if (index >= 0 && resolveName(commandsOf(this.#program), argv[index] ?? '') === 'help') {
      await this.#showHelp(argv.toSpliced(index, 1));
    } else {
      await this.#root.parseAsync(argv, { from: 'user' });
    }
  }

  /** Prints an error and, if the command line is wrong, the usage; returns the exit code. */
  explain(error: unknown): number {
    const { terminal } = this.#host;
    const message = wordSystemErrors(messageOf(asError(error)), true);
    if (message !== '') terminal.writeError(`Error: ${message}\n`);
    if (error instanceof UsageError) {
      terminal.writeError(`${this.#root.selectedUsage()}\n`);
      if (error.advice !== undefined) terminal.writeError(`${error.advice}\n`);
    }
    return error instanceof CommandError ? error.exitCode : EXIT.error;
  }

  async #showHelp(topic: readonly string[]): Promise<void> {
    try {
      await this.#root.parseAsync(['--help', ...topic], { from: 'user' });
    } catch (error) {
      if (error instanceof UsageError) throw error;
      const words = topic.map((word) => `\`${word}\``).join(' ');
      const root = CommandNode.rootOf(this.#program, this.#host);
      // A command has its flags only once it has parsed a line.
      root.parseOptions([]);
      this.#host.terminal.writeError(`Unknown help topic [${words}]\n${root.selectedUsage()}`);
    }
  }
}
