import { type ExecFileException, execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type Clock, sleep, systemClock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import type { Environment } from '../config/index.js';
import { isHarmless } from './signals.js';

const TIMEOUT_MS = 5000;

/**
 * From this version on, `systemd-notify` waits until its message is read. Before, systemd drops the
 * message if the sender has ended by then, and tells nobody. So it is repeated there, for a third of
 * the time that systemd waits by default.
 */
const FIRST_WAITING_VERSION = 246;
const REPEATS = 30;
const REPEAT_MS = 1000;

function runNotify(environment: Environment, flags: string[]): Promise<{ stdout: string }> {
  const options = { env: { ...environment }, timeout: TIMEOUT_MS };
  const run = () => promisify(execFile)('systemd-notify', flags, options);
  return run().catch((error: ExecFileException) => {
    // `systemctl kill` also hits this child, which does not ignore what the member ignores.
    if (isHarmless(error.signal ?? '')) return run();
    throw error;
  });
}

/** Sets the line that `systemctl status` shows until {@link notifyReady}, which also reports failures. */
export async function notifyStatus(environment: Environment, status: string): Promise<void> {
  if (environment.NOTIFY_SOCKET)
    await runNotify(environment, [`--status=${status}`]).catch(() => {});
}

/**
 * Tells systemd that the server is ready (Type=notify). Does nothing if the process was not started
 * that way. Node has no Unix datagram sockets, so the message is sent by the program `systemd-notify`.
 * systemd accepts messages from a child process only with NotifyAccess=all.
 */
export async function notifyReady(
  environment: Environment,
  logger: Logger,
  clock: Pick<Clock, 'setTimeout'> = systemClock,
): Promise<void> {
  if ((environment.NOTIFY_SOCKET ?? '') === '') return;
  const run = (...flags: string[]) => runNotify(environment, flags);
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
    await run('--ready', '--status=');
    logger.info('successfully notified init daemon');
    logger.info('notified the service manager that this member is ready');
    repeatIfOld().catch(warn);
  } catch (error) {
    warn(error);
  }
}
