import { KV } from '../../../proto/generated/etcdserverpb.js';
import { onlyArgument } from '../../framework/command.js';
import { EXIT } from '../../framework/exit.js';
import { booleanOption } from '../../framework/options.js';
import type { Command } from '../command.js';
import { parseDecimal } from './put.js';

export const compaction: Command = {
  usage: 'compaction [options] <revision>',
  summary: 'deletes the history before a revision',
  options: [booleanOption('physical', 'wait until it is deleted from disk')],
  async run(session, invocation) {
    const text = onlyArgument(invocation, 'compaction command needs 1 argument');
    const revision = parseDecimal(text, EXIT.error);
    const physical = invocation.options.boolean('physical');
    const connection = await session.connect();
    await connection.unary(KV.methods.compact, { revision, physical }, session.commandTimeoutMs);
    session.terminal.write(`compacted revision ${revision}\n`);
  },
};
