import { spawn } from 'node:child_process';
import { errorText } from '../../../base/errors.js';
import { ignore } from '../../../daemon/signals.js';
import { KV, Lease } from '../../../proto/generated/etcdserverpb.js';
import { UsageError } from '../../framework/arguments.js';
import { badArguments, CommandError, EXIT } from '../../framework/exit.js';
import { durationOption, integerOption, type OptionValues } from '../../framework/options.js';
import { describeExit } from '../child-exit.js';
import { childStart } from '../child-start.js';
import type { Command, Invocation } from '../command.js';
import {
  Contender,
  interruption,
  NotFirstError,
  openLeaseSession,
  WaitLimit,
  whenAborted,
} from '../concurrency.js';
import type { Connection } from '../connection.js';
import type { Session } from '../session.js';

const DEFAULT_TTL_SECONDS = 10;
/** The exit code of etcdctl if a signal has ended the command. */
const ENDED_BY_SIGNAL = 255;
const WAIT_FLAG = 'wait-timeout';

async function runLock(session: Session, invocation: Invocation): Promise<void> {
  const [name, ...command] = invocation.arguments;
  if (name === undefined) {
    const expected = 'a lock name argument and an optional command to execute';
    throw badArguments(`lock takes ${expected}`);
  }
  const waitMs = waitMsOf(invocation.options);
  const connection = await session.connect();
  const limit =
    waitMs === undefined ? WaitLimit.NONE : new WaitLimit(waitMs, session.commandTimeoutMs);
  const ttl = invocation.options.integer('ttl');
  const leased = await openLeaseSession(connection, ttl > 0 ? ttl : 60, limit.callTimeoutMs);
  const interrupted = interruption(session);
  const contender = new Contender(connection, name, leased.lease, limit);
  const revision = await contender.win('', interrupted).catch(async (error: unknown) => {
    if (limit !== WaitLimit.NONE) await giveUp(session, connection, leased.lease);
    if (!(error instanceof NotFirstError)) throw error;
    const waited = waitMs === 0 ? '' : ` after ${invocation.options.text(WAIT_FLAG)}`;
    throw new CommandError(EXIT.lockBusy, `the lock is held by another client${waited}`);
  });
  if (command.length > 0) {
    try {
      await runCommand(session, command, contender.key.toString(), revision);
    } catch (error) {
      // The exit code is that of the command, even if the lock could not be released: its lease
      // expires by itself.
      await Promise.race([contender.leave().catch(() => {}), leased.expired]);
      throw error;
    }
    await contender.leave();
    return;
  }
  const response = await connection.unary(KV.methods.range, { key: contender.key });
  if (response.kvs.length === 0) throw new CommandError(EXIT.error, 'lock lost on init');
  session.print({ kind: 'get', response, valueOnly: false });
  const end = await Promise.race([
    whenAborted(interrupted).then(() => 'interrupted' as const),
    leased.expired.then(() => 'expired' as const),
  ]);
  if (end === 'expired') throw new CommandError(EXIT.error, 'session expired');
  await contender.leave();
}

/** Undefined: no limit. */
function waitMsOf(options: OptionValues): number | undefined {
  if (!options.isGiven(WAIT_FLAG)) return undefined;
  const waitMs = options.duration(WAIT_FLAG);
  if (waitMs < 0) throw new UsageError(`--${WAIT_FLAG} must be 0 or more`);
  return waitMs;
}

/** Revoking the lease also deletes the key, even one whose write got no answer. */
async function giveUp(session: Session, connection: Connection, id: bigint): Promise<void> {
  try {
    await connection.unary(Lease.methods.leaseRevoke, { id }, session.commandTimeoutMs);
  } catch (error) {
    if (errorText(error).includes('lease not found')) return;
    const left = `the lease ${id.toString(16)} and its key stay until they expire`;
    session.terminal.writeError(`warning: ${left}: ${errorText(error)}\n`);
  }
}

/** Runs the command while the lock is held, and returns its exit code. */
function runCommand(
  session: Session,
  command: readonly string[],
  key: string,
  revision: number,
): Promise<void> {
  const lock = { ETCD_LOCK_KEY: key, ETCD_LOCK_REV: String(revision) };
  const env = { ...lock, ...session.terminal.environment };
  // However often these come, the lock must last as long as the command.
  const interrupts = ['SIGINT', 'SIGTERM'];
  const child = spawn(...childStart(command, env, interrupts));
  child.once('close', ignore(interrupts));
  return new Promise((resolve, reject) => {
    child.on('error', (error) => {
      const isMissing = 'code' in error && error.code === 'ENOENT';
      const reason = `exec: ${JSON.stringify(command[0])}: executable file not found in $PATH`;
      reject(new CommandError(EXIT.error, isMissing ? reason : error.message));
    });
    child.on('exit', (code, signal) => {
      if (code === 0) return resolve();
      reject(new CommandError(code ?? ENDED_BY_SIGNAL, describeExit(code, signal)));
    });
  });
}

export const lock: Command = {
  usage: 'lock <lockname> [exec-command arg1 arg2 ...]',
  summary: 'Holds a named lock until it is interrupted, or while a command runs',
  options: [
    {
      ...integerOption('ttl', 'seconds until the lock is released if its holder crashes'),
      defaultText: String(DEFAULT_TTL_SECONDS),
    },
    durationOption(
      WAIT_FLAG,
      '',
      `exit with ${EXIT.lockBusy} if the lock is still taken after this time; 0 tries once; default: no limit`,
    ),
  ],
  run: runLock,
};
