import { asError } from '../../base/errors.js';
import { verifyStore } from '../../recovery/restore/index.js';
import { salvageCommand } from '../../recovery/restore/snapshot-file.js';
import { damageBehind } from '../../storage/backend/index.js';
import { UsageError } from '../framework/arguments.js';
import type { Command } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { textOption } from '../framework/options.js';
import { ProgressBar } from '../framework/progress-bar.js';
import type { UtlContext } from './context.js';

export const verify: Command<UtlContext> = {
  usage: 'verify',
  summary: "Checks the checksums of a member's store",
  options: [textOption('data-dir', '', 'its data directory; required')],
  async run({ terminal }, { options }) {
    if (!options.isGiven('data-dir')) throw new UsageError('required flag(s) "data-dir" not set');
    const bar = new ProgressBar(terminal, 'Verifying');
    let [tables, sizeBytes] = [0, 0];
    try {
      for await (const { checkedBytes, totalBytes } of verifyStore(options.text('data-dir'))) {
        bar.show(checkedBytes, totalBytes);
        [tables, sizeBytes] = [tables + 1, checkedBytes];
      }
    } catch (error) {
      const advice = damageBehind(error)
        ? `\nA start repairs it from the WAL, another member or the backup. Without these, run: ${salvageCommand(options.text('data-dir'))}`
        : '';
      throw new CommandError(EXIT.error, asError(error).message + advice);
    } finally {
      bar.finish();
    }
    terminal.write(`No damage found in ${tables} table file(s) with ${sizeBytes} bytes\n`);
  },
};
