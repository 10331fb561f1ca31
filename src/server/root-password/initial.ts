import { hashPassword, isRootLocked, isRootPassword, ROOT } from '../../auth/index.js';
import { errorText } from '../../base/errors.js';
import { shellLine } from '../../base/shell-line.js';
import type { MemberCore } from '../member-core.js';
import { requestTimeoutMs, type ServerOptions } from '../options.js';
import { readInitialPassword } from '../start/closed-founding.js';

const LOOK_MS = 20;

type Dependencies = Pick<
  MemberCore,
  'auth' | 'disk' | 'driver' | 'logger' | 'random' | 'reads' | 'requests' | 'scope'
>;

/**
 * Gives root its first password in a cluster that was founded closed (`start/closed-founding.ts`). Call
 * it when the member has caught up; it resolves when the member may serve, or stops.
 *
 * The store itself tells whether the password is still to be set, so a crash at any step only repeats
 * it. Only a leader proposes it: a forwarded proposal could arrive after a person's change.
 */
export async function settleRootPassword(
  options: ServerOptions,
  dependencies: Dependencies,
): Promise<void> {
  const { initialRootPasswordFile: path, dataDir } = options;
  const { auth, disk, logger, scope } = dependencies;
  if (path && !auth.isEnabled) {
    logger.warn('authentication is off: --initial-root-password-file closes only a new cluster', {
      advice: 'etcdctl user add root (if it exists: user passwd root); etcdctl auth enable',
    });
  }
  if (!isRootLocked(auth)) return;
  const command = shellLine('etcdutl', 'reset-root-password', `--data-dir=${dataDir}`);
  const warn = (reason: string): void =>
    logger.warn('root has no password yet', { reason, advice: `${command} --password-file=FILE` });
  if (!path) return warn('this member has no --initial-root-password-file');
  try {
    const password = await readInitialPassword(path, disk);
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
  { auth, driver, reads, requests, scope }: Dependencies,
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
