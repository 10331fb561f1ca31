import { systemClock } from '../../base/clock.js';
import { asError } from '../../base/errors.js';
import { defragmentOffline } from '../../recovery/restore/index.js';
import { UsageError } from '../framework/arguments.js';
import type { Command } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { textOption } from '../framework/options.js';
import type { UtlContext } from './context.js';
import { forOwnerOf } from './owner.js';

export const defrag: Command<UtlContext> = {
  usage: 'defrag',
  summary: 'Frees disk space of a member that is not running',
  options: [textOption('data-dir', '', 'its data directory; required')],
  async run({ options, logger }, invocation) {
    const dataDir = invocation.options.text('data-dir');
    if (!invocation.options.isGiven('data-dir')) {
      throw new UsageError('required flag(s) "data-dir" not set');
    }
    const dependencies = { clock: systemClock, logger };
    try {
      const lockTimeoutMs = options.duration('timeout');
      await forOwnerOf(dataDir, () => defragmentOffline({ dataDir, lockTimeoutMs }, dependencies));
    } catch (error) {
      const reason = asError(error).message;
      const problem = `Failed to defragment etcd data[${dataDir}] (${reason})`;
      throw new CommandError(EXIT.error, problem);
    }
  },
};
