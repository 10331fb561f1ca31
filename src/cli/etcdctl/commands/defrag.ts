import { asError } from '../../../base/errors.js';
import { formatDuration } from '../../../base/go/duration.js';
import { Maintenance } from '../../../proto/generated/etcdserverpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { Command } from '../command.js';
import { CLUSTER_OPTION, selectEndpoints } from './endpoint.js';

export const defrag: Command = {
  usage: 'defrag [options]',
  summary: 'frees disk space; a large member goes on with it after its answer',
  options: [CLUSTER_OPTION],
  async run(session) {
    let failures = 0;
    for (const endpoint of await selectEndpoints(session)) {
      const connection = await session.connect([endpoint]);
      const startMs = performance.now();
      const took = (): string => formatDuration(performance.now() - startMs);
      try {
        await connection.unary(Maintenance.methods.defragment, {}, session.commandTimeoutMs);
        const line = `Finished defragmenting etcd member[${endpoint}]. took ${took()}`;
        session.terminal.write(`${line}\n`);
      } catch (error) {
        failures++;
        const reason = asError(error).message;
        const line = `Failed to defragment etcd member[${endpoint}]. took ${took()}. (${reason})`;
        session.terminal.writeError(`${line}\n`);
      }
    }
    if (failures > 0) throw new CommandError(EXIT.error, '');
  },
};
