import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type Clock, sleep, systemClock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';

const TIMEOUT_MS = 5000;

/**
 * From this version on, `systemd-notify` waits until its message is read. Before, systemd drops the
 * message if the sender has ended by then, and tells nobody. So it is repeated there, for a third of
 * the time that systemd waits by default.
 */
const FIRST_WAITING_VERSION = 246;
const REPEATS = 30;
const REPEAT_MS = 1000;

/**
 * Tells systemd that the server is ready (Type=notify). Does nothing if the process was not started
 * that way. Node has no Unix datagram sockets, so the message is sent by the program `systemd-notify`.
 * systemd accepts messages from a child process only with NotifyAccess=all.
 */
export async function notifyReady(
  environment: Readonly<Record<string, string | undefined>>,
  logger: Logger,
  clock: Pick<Clock, 'setTimeout'> = systemClock,
): Promise<void> {
  if ((environment.NOTIFY_SOCKET ?? '') === '') return;
  const options = { env: { ...environment }, timeout: TIMEOUT_MS };
  const run = (flag: string) => promisify(execFile)('systemd-notify', [flag], options);
  const warn = (error: unknown): void =>
    logger.warn('failed to notify the service manager', { error: errorText(error) });
  const repeatIfOld = async (): Promise<void> => {
    const version = Number(/^systemd (\d+)/.exec((await run('--version')).stdout)?.[1]);
    for (let count = 0; version < FIRST_WAITING_VERSION && count < REPEATS; count++) {
      await sleep(clock, REPEAT_MS);
      await run('--ready');
    }
  };
  try {
    await run('--ready');
    logger.info('notified the service manager that this member is ready');
    repeatIfOld().catch(warn);
  } catch (error) {
    warn(error);
  }
}
