import {
  type AuthState,
  hashPassword,
  isRootLocked,
  isRootPassword,
  parsePasswordFile,
  ROOT,
} from '../../../auth/index.js';
import { asError, errorText } from '../../../base/errors.js';
import type { Logger } from '../../../base/logger.js';
import type { Random } from '../../../base/random.js';
import type { Scope } from '../../../base/scope.js';
import { shellLine } from '../../../base/shell-line.js';
import { wordSystemErrors } from '../../../base/system-errors.js';
import { type Disk, readFileOrPipe } from '../../../storage/disk.js';
import { BootstrapError } from '../../errors.js';
import { requestTimeoutMs, type ServerOptions } from '../../options.js';
import type { OwnRequests } from '../../own-requests.js';
import type { LinearizableReads } from '../../replication/linearizable-reads.js';
import type { RaftDriver } from '../../replication/raft-driver.js';

const LOOK_MS = 20;
const READ_AGAIN_MS = 1000;

export interface RootPasswordDependencies {
  readonly auth: AuthState;
  readonly disk: Disk;
  readonly driver: Pick<RaftDriver, 'isLeader' | 'term'>;
  readonly logger: Logger;
  readonly random: Random;
  readonly reads: Pick<LinearizableReads, 'wait'>;
  readonly requests: OwnRequests;
  readonly scope: Scope;
}

/** Far more than a password takes in any encoding. */
export const MAX_PASSWORD_FILE_BYTES = 4096;

/** A lack of file descriptors says nothing about the file. */
class NoDescriptorError extends BootstrapError {}

/** @throws BootstrapError */
export async function readInitialPassword(path: string, disk: Disk): Promise<string> {
  try {
    return parsePasswordFile(await readFileOrPipe(disk, path, MAX_PASSWORD_FILE_BYTES));
  } catch (error) {
    // Somebody may have given the password itself instead of a path.
    const problem = wordSystemErrors(asError(error).message.replace(` '${path}'`, ''));
    const { code } = error as NodeJS.ErrnoException;
    const type = code === 'EMFILE' || code === 'ENFILE' ? NoDescriptorError : BootstrapError;
    throw new type(`--initial-root-password-file: ${problem}`);
  }
}

/**
 * Gives root its first password in a cluster that was bootstrapped with authentication enabled
 * (`start/initial-auth.ts`). Call it when the member has caught up; it resolves when the member may
 * serve, or stops.
 *
 * The store itself shows whether the password is still to be set, so a crash at any step only
 * repeats it. Only a leader proposes it: a forwarded proposal could arrive after the operator's
 * change.
 */
export async function settleRootPassword(
  options: ServerOptions,
  dependencies: RootPasswordDependencies,
): Promise<void> {
  const { initialRootPasswordFile: path, dataDir } = options;
  const { auth, disk, logger, scope } = dependencies;
  if (path && !auth.isEnabled) {
    logger.warn(
      'authentication is off: --initial-root-password-file applies only to a new cluster',
      {
        advice: 'etcdctl user add root (if it exists: user passwd root); etcdctl auth enable',
      },
    );
  }
  if (!isRootLocked(auth)) return;
  const command = shellLine('etcdutl', 'reset-root-password', `--data-dir=${dataDir}`);
  const warn = (reason: string, advice = `${command} --password-file=FILE`): void =>
    logger.warn('root has no password yet', { reason, advice });
  if (!path) return warn('this member has no --initial-root-password-file');
  try {
    let password: string | undefined;
    while (password === undefined) {
      if (!isRootLocked(auth)) return;
      password = await readInitialPassword(path, disk).catch(async (error: unknown) => {
        if (!(error instanceof NoDescriptorError)) throw error;
        warn(error.message, 'raise the limit of open files; the member tries again by itself');
        await scope.sleep(READ_AGAIN_MS);
        return undefined;
      });
    }
    const hash = hashPassword(password, options.bcryptCost, dependencies.random);
    while (!(await awaitPassword(hash, requestTimeoutMs(options), dependencies)))
      warn('no leader has set it from its --initial-root-password-file');
    // The leader knows its own hash, and a comparison would hold up its heartbeats.
    if (auth.user(ROOT)?.password.toString() !== hash && !isRootPassword(auth, password))
      logger.warn("root's password is not the one in this member's --initial-root-password-file");
  } catch (error) {
    if (!scope.isClosed) warn(errorText(error));
  }
}

/** Whether root gets a password within this time. */
async function awaitPassword(
  hash: string,
  timeoutMs: number,
  { auth, driver, reads, requests, scope }: RootPasswordDependencies,
): Promise<boolean> {
  const endMs = scope.nowMs() + timeoutMs;
  let proposedTerm = 0;
  while (isRootLocked(auth) && scope.nowMs() < endMs) {
    const { term } = driver;
    if (driver.isLeader && term !== proposedTerm) {
      proposedTerm = term;
      // The log may have a password from an earlier leader that is not applied yet.
      reads.wait((error) => {
        if (error === null && driver.term === term && isRootLocked(auth))
          requests.setFirstRootPassword(hash);
      });
    }
    await scope.sleep(LOOK_MS);
  }
  return !isRootLocked(auth);
}
