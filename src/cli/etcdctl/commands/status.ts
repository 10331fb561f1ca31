import type { StatusResponse } from '../../../proto/generated/etcdserverpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { Command } from '../command.js';
import { formatBytes } from '../output/rows.js';
import { draw } from '../output/table.js';
import { CLUSTER_OPTION, statusOfEach } from './endpoint.js';
import { witnessOf } from './witness-state.js';

const HEADER = ['endpoint', 'version', 'role', 'db size', 'quota', 'raft index', 'errors'];

function roleOf({ header, isLearner, leader }: StatusResponse): string {
  if (isLearner) return 'learner';
  if (leader === 0n) return 'without a leader';
  return leader === header?.memberId ? 'leader' : 'follower';
}

/** The most important data of `endpoint status`, in a table that fits into a terminal. */
export const status: Command = {
  usage: 'status [options]',
  summary: 'Shows the leader, versions and sizes; `endpoint status` shows more',
  options: [CLUSTER_OPTION],
  async run(session) {
    const { endpoints, failure } = await statusOfEach(session);
    if (!session.isSimple) session.print({ kind: 'endpointStatus', endpoints });
    else if (endpoints.length > 0) {
      const rows = endpoints.map(({ endpoint, status: answer }) => [
        endpoint,
        answer.version,
        roleOf(answer),
        formatBytes(answer.dbSize),
        formatBytes(answer.dbSizeQuota),
        String(answer.raftIndex),
        answer.errors.join(', '),
      ]);
      session.terminal.write(draw({ header: HEADER, rows }));
      const witnesses = await Promise.all(
        endpoints.map(({ endpoint }) => witnessOf(endpoint, session)),
      );
      for (const [index, { endpoint }] of endpoints.entries()) {
        const witness = witnesses[index];
        if (witness !== undefined) session.terminal.write(`Witness of ${endpoint}: ${witness}\n`);
      }
    }
    if (failure !== undefined) throw new CommandError(EXIT.error, '');
  },
};
