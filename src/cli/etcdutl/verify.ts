import { systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import { Verification } from '../../recovery/directory/verify.js';
import { salvageCommand } from '../../recovery/restore/snapshot-file.js';
import { damageBehind } from '../../storage/backend/index.js';
import { nodeDisk } from '../../storage/disk.js';
import { UsageError } from '../framework/arguments.js';
import type { Command } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { textOption } from '../framework/options.js';
import { ProgressBar } from '../framework/progress-bar.js';
import type { UtlContext } from './context.js';

export const verify: Command<UtlContext> = {
  usage: 'verify',
  summary: "Checks a member's store and WAL for damage",
  options: [
    textOption('data-dir', '', 'its data directory; required'),
    textOption('wal-dir', '', 'directory of the WAL, if not in the data directory'),
  ],
  async run({ terminal }, { options }) {
    if (!options.isGiven('data-dir')) throw new UsageError('required flag(s) "data-dir" not set');
    const targets = { dataDir: options.text('data-dir'), walDir: options.text('wal-dir') };
    const verification = new Verification(targets, { disk: nodeDisk, clock: systemClock });
    const bar = new ProgressBar(terminal, 'Verifying');
    let [tables, sizeBytes] = [0, 0];
    try {
      for await (const { checkedBytes, totalBytes } of verification.run()) {
        bar.show(checkedBytes, totalBytes);
        [tables, sizeBytes] = [tables + 1, checkedBytes];
      }
    } catch (error) {
      const advice = damageBehind(error)
        ? `\nA start repairs it from the WAL, another member or the backup. Without these, run: ${salvageCommand(targets.dataDir)}`
        : '';
      throw new CommandError(EXIT.error, asError(error).message + advice);
    } finally {
      bar.finish();
    }
    terminal.write(`No damage found in ${tables} table file(s) with ${sizeBytes} bytes\n`);
    for (const note of verification.notes) terminal.writeError(`note: ${note}\n`);
  },
};
