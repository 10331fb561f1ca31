import { hashKvOfFile } from '../../recovery/restore/index.js';
import { UsageError } from '../framework/arguments.js';
import type { Command } from '../framework/command.js';
import { integerOption } from '../framework/options.js';
import type { UtlContext } from './context.js';
import { hashRow, rowPrinter } from './output.js';
import { mustExist } from './snapshot.js';
import { withSnapshotArgument } from './source.js';

export const hashkv: Command<UtlContext> = {
  usage: 'hashkv <filename>',
  summary: 'Shows the hash of the history in a snapshot file, like HashKV of a server',
  options: [integerOption('rev', 'revision up to which to hash, 0 for the newest')],
  async run({ terminal, options }, invocation) {
    const [source] = invocation.arguments;
    if (source === undefined || invocation.arguments.length > 1) {
      throw new UsageError(`accepts 1 arg(s), received ${invocation.arguments.length}`);
    }
    const print = rowPrinter(options.text('write-out'));
    const revision = invocation.options.integer('rev');
    await withSnapshotArgument(source, terminal, async (path) => {
      mustExist(path);
      terminal.write(print(hashRow(await hashKvOfFile(path, revision))));
    });
  },
};
