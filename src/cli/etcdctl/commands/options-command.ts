import { describeOptions } from '../../framework/help.js';
import type { Command } from '../command.js';
import { GLOBAL_OPTIONS } from '../global-options.js';

export const options: Command = {
  usage: 'options',
  summary: 'Shows the options that all commands have',
  options: [],
  async run({ terminal }) {
    const head = 'The following options can be passed to any command:';
    terminal.write(`${head}\n\n${describeOptions(GLOBAL_OPTIONS)}`);
  },
};
