/** commander's help in the layout of cobra, the Go library that etcd's programs use. */
import type { Command, Help, HelpConfiguration, Option } from 'commander';
import { Flag } from './arguments.js';
import type { OptionSpec } from './options.js';

const MIN_COMMAND_WIDTH = 11;

const TYPE_NAMES: Readonly<Record<OptionSpec['kind'], string>> = {
  boolean: '',
  text: ' string',
  list: ' strings',
  integer: ' int',
  size: ' size',
  unsigned: ' uint',
  duration: ' duration',
};

const byName = (a: Command | Option, b: Command | Option): number => (a.name() < b.name() ? -1 : 1);

function flagTerm({ short, long, kind }: Flag): string {
  return `${short === undefined ? '   ' : `${short},`} ${long}${TYPE_NAMES[kind]}`;
}

function flagDescription({ description, defaultValue, kind }: Flag): string {
  if (['', 'false', '0', '0s'].includes(defaultValue)) return description;
  if (kind === 'text') return `${description} (default "${defaultValue}")`;
  return `${description} (default ${kind === 'list' ? `[${defaultValue}]` : defaultValue})`;
}

function listFlags(options: readonly Option[]): string[] {
  const flags = options.filter((option) => option instanceof Flag).sort(byName);
  const width = Math.max(...flags.map((flag) => flagTerm(flag).length));
  return flags.map((flag) => `  ${flagTerm(flag).padEnd(width)}   ${flagDescription(flag)}`);
}

function listCommands(commands: readonly Command[]): string[] {
  const width = Math.max(MIN_COMMAND_WIDTH, ...commands.map((one) => one.name().length));
  return commands.toSorted(byName).map((one) => `  ${one.name().padEnd(width)} ${one.summary()}`);
}

/** The usage of a command: what follows an error, and the middle of its help. */
export function cobraLayout(examples: string | undefined): HelpConfiguration {
  const formatHelp = (command: Command, help: Help): string => {
    const section = (title: string, lines: string[]) => help.formatItemList(title, lines, help);
    const usage = help.commandUsage(command);
    const commands = help.groupItems([...command.commands], help.visibleCommands(command), (one) =>
      one.helpGroup(),
    );
    const flags = help.groupItems(
      [...command.options],
      help.visibleOptions(command),
      (flag) => flag.helpGroupHeading ?? 'Flags:',
    );
    const more = `Use "${usage} --help" for more information about a command.\n`;
    return [
      ...section('Usage:', [`  ${usage}`]),
      ...section('Examples:', examples?.split('\n').map((line) => `  ${line}`.trimEnd()) ?? []),
      ...[...commands].flatMap(([title, group]) => section(title, listCommands(group))),
      ...[...flags].flatMap(([title, group]) => section(title, listFlags(group))),
      ...(commands.size > 0 ? [more] : []),
    ].join('\n');
  };
  return { formatHelp };
}

/** Options with their descriptions in one column. */
export function describeOptions(specs: readonly OptionSpec[]): string {
  return `${listFlags(specs.map((spec) => new Flag(spec))).join('\n')}\n`;
}
