import { once } from 'node:events';
import { parentPort, workerData } from 'node:worker_threads';
import type { LogFields, Logger } from '../../base/logger.js';
import { type RunningServer, startServer } from '../../embed/index.js';
import { openLog } from '../log.js';
import { settingsOf } from '../settings.js';
import {
  type MemberAnswer,
  type MemberOrder,
  type MemberReport,
  type MemberTask,
  PAUSED,
} from './messages.js';

/** Runs a cluster member in this thread, and ends the thread with it. */
export async function runMember(): Promise<void> {
  if (parentPort === null) throw new Error('this file must run in a worker thread');
  const parent = parentPort;
  const { flags, log, gate, terminated } = workerData as MemberTask;

  const send = (report: MemberReport): void => parent.postMessage(report);

  const settings = await settingsOf({}, { flags, log });
  const { logger, writeAudit, close } = await openLog(settings);
  const server = await startServer(settings.config, {
    logger: silentOnce(terminated, logger),
    writeAudit,
    async settle(config, bound) {
      send(bound);
      const [{ initialCluster }] = await once(parent, 'message');
      return { ...settings.settle(config, bound), initialCluster };
    },
  });
  parent.on('message', (order: MemberOrder) => void execute(order, server, gate));
  send({ pageUrls: server.pageUrls });
  await server.stopped;
  await close();
  // Exit explicitly, because sockets of clients may still be open.
  process.exit();
}

/** On Deno, a thread finishes its turn after `terminate()` has resolved. It would warn that its files are deleted. */
function silentOnce(terminated: MemberTask['terminated'], logger: Logger): Logger {
  const at =
    (level: Exclude<keyof Logger, 'child'>) =>
    (message: string, fields?: LogFields): void => {
      if (Atomics.load(terminated, 0) === 0) logger[level](message, fields);
    };
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    child: (caller) => silentOnce(terminated, logger.child(caller)),
  };
}

async function execute(
  order: MemberOrder,
  member: RunningServer,
  gate: MemberTask['gate'],
): Promise<void> {
  if ('initialCluster' in order) return;
  if (order.order === 'stop') {
    await member.stop();
    return;
  }
  const answer = (content: MemberAnswer): void => order.answer.postMessage(content);
  switch (order.order) {
    case 'leadership':
      answer({ leadership: member.leadership });
      break;
    case 'empty':
      await member.empty().then(
        () => answer({}),
        (error: Error) => answer({ error }),
      );
      break;
    case 'pause':
      answer({});
      // Freezes the whole thread, like SIGSTOP freezes a process.
      Atomics.wait(gate, 0, PAUSED);
  }
}
