import { Maintenance } from '../../../proto/generated/etcdserverpb.js';
import { onlyArgument } from '../../framework/command.js';
import { badArguments } from '../../framework/exit.js';
import type { Command } from '../command.js';
import { plainResult } from '../output/plain.js';
import { parseHex } from './put.js';

export const moveLeader: Command = {
  usage: 'move-leader <transferee-member-id>',
  summary: 'Transfers the leadership to another member',
  options: [],
  async run(session, invocation) {
    const text = onlyArgument(invocation, 'move-leader command needs 1 argument');
    const targetId = parseHex(text, false, (reason) => reason);
    await session.prepare();
    const endpoints = await session.endpoints();
    const deadlineMs = performance.now() + session.commandTimeoutMs;
    // Only the leader itself can transfer the leadership.
    for (const endpoint of endpoints) {
      const connection = await session.connect([endpoint]);
      const { header, leader } = await connection.unary(
        Maintenance.methods.status,
        {},
        deadlineMs - performance.now(),
      );
      if (header?.memberId !== leader) continue;
      const timeoutMs = deadlineMs - performance.now();
      const response = await connection.unary(
        Maintenance.methods.moveLeader,
        { targetId },
        timeoutMs,
      );
      const way = `from ${leader.toString(16)} to ${targetId.toString(16)}`;
      session.print(
        plainResult(response, Maintenance.methods.moveLeader, `Leadership transferred ${way}\n`),
      );
      return;
    }
    const list = `[${endpoints.join(' ')}]`;
    throw badArguments(`no leader endpoint given at ${list}`);
  },
};
