import { createReadStream } from 'node:fs';
import { BCRYPT_COST, parsePasswordFile } from '../../auth/index.js';
import { systemClock } from '../../base/clock.js';
import { errorText } from '../../base/errors.js';
import { layoutOf } from '../../base/layout.js';
import { blocksOfPipe } from '../../base/pipes.js';
import { systemRandom } from '../../base/random.js';
import { MAX_PASSWORD_FILE_BYTES } from '../../server/services/root-password/initial.js';
import { resetRootPassword } from '../../server/services/root-password/reset.js';
import { hasCode, nodeDisk } from '../../storage/disk.js';
import { UsageError } from '../framework/arguments.js';
import type { Command } from '../framework/command.js';
import { CommandError, EXIT } from '../framework/exit.js';
import { textOption } from '../framework/options.js';
import type { UtlContext } from './context.js';
import { prepareHandOver } from './owner.js';

export const reset: Command<UtlContext> = {
  usage: 'reset-root-password',
  summary: "Sets root's password through the files of a running member",
  options: [
    textOption('data-dir', '', 'its data directory; required'),
    textOption('password-file', '', 'file with the new password, - for stdin; required'),
  ],
  async run({ options, logger, terminal }, invocation) {
    if (invocation.arguments.length > 0)
      throw new UsageError('it takes no arguments: the password comes from --password-file');
    const required = (name: string): string => {
      const value = invocation.options.text(name);
      if (value === '') throw new UsageError(`required flag(s) "${name}" not set`);
      return value;
    };
    const [dataDir, path] = [required('data-dir'), required('password-file')];
    try {
      const content =
        path === '-' ? (terminal.stdin ?? []) : (blocksOfPipe(path) ?? createReadStream(path));
      const password = await readPassword(content);
      const handOver = prepareHandOver(layoutOf(dataDir).memberDirectory, '', logger);
      const timeoutMs = options.duration('timeout');
      await resetRootPassword(
        { dataDir, password, bcryptCost: BCRYPT_COST, timeoutMs, handOver },
        { disk: nodeDisk, clock: systemClock, random: systemRandom },
      );
    } catch (error) {
      const what = hasCode(error, 'EISDIR') ? '--password-file: ' : '';
      throw new CommandError(EXIT.error, what + errorText(error));
    }
    terminal.write('Password updated\n');
  },
};

async function readPassword(content: AsyncIterable<Buffer> | Iterable<Buffer>): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const block of content) {
    bytes = Buffer.concat([bytes, block]);
    if (bytes.length > MAX_PASSWORD_FILE_BYTES) throw new Error('--password-file is too large');
  }
  return parsePasswordFile(bytes);
}
