import { globalOptionsHelp } from '../../framework/help.js';
import type { Command, Program } from '../command.js';

/** The command `options`, which shows the help about global options. */
export function optionsCommand(program: Program): Command {
  return {
    usage: 'options',
    summary: 'Shows the options that all commands have',
    options: [],
    async run({ terminal }) {
      terminal.write(globalOptionsHelp(program));
    },
  };
}
