import { PasswordChecks, PasswordWork } from '../../auth/index.js';
import { EtcdError } from '../../base/errors.js';
import { LimitedLog } from '../../base/limited-log.js';
import type { Logger } from '../../base/logger.js';
import type { Scope } from '../../base/scope.js';
import { InternalAuthenticateRequest } from '../../proto/generated/etcdserverpb.js';
import { NOBODY, RequestKind } from '../../proto/internal-request.js';
import type { LoginResult } from '../kv/results.js';
import type { MemberMetrics } from '../metrics.js';
import type { LinearizableReads } from '../replication/linearizable-reads.js';
import type { Proposals } from '../replication/proposals.js';
import type { MemberState } from '../state/state.js';
import { type LoggedPasswordDependencies, loggedPassword } from '../version/logged-password.js';

export interface LoginDependencies
  extends Pick<MemberState, 'auth' | 'tokens'>,
    LoggedPasswordDependencies {
  readonly scope: Scope;
  readonly logger: Logger;
  readonly metrics: Pick<MemberMetrics, 'failedLogins'>;
  readonly proposals: Pick<Proposals, 'submit'>;
  readonly reads: Pick<LinearizableReads, 'ready'>;
}

/** Limit of retries if the password changes between its check and the creation of the token. */
const MAX_ATTEMPTS = 10;

/** Checks passwords, and publishes new tokens to all members through the log. */
export class Logins {
  readonly #dependencies: LoginDependencies;
  readonly #bcryptCost: number;
  readonly #passwords: PasswordWork;
  readonly #checks: PasswordChecks;
  readonly #log: LimitedLog;
  /** A hash that matches no password. */
  readonly #unknownHash: string;

  /** `bcryptCost` is the cost factor for new hashes. */
  constructor({ bcryptCost }: { readonly bcryptCost: number }, dependencies: LoginDependencies) {
    this.#unknownHash = `$2a$${String(bcryptCost).padStart(2, '0')}$${'.'.repeat(53)}`;
    this.#bcryptCost = bcryptCost;
    this.#dependencies = dependencies;
    this.#passwords = new PasswordWork(dependencies);
    const { scope, logger } = dependencies;
    this.#checks = new PasswordChecks({ scope, passwords: this.#passwords });
    this.#log = new LimitedLog({ clock: scope, logger: logger.child('server/logins') });
  }

  /**
   * The fields of a log entry that sets a password. It is hashed outside the event loop.
   * @throws RpcError if it is too long
   */
  async passwordFields(password: string): Promise<{ password: string; hashedPassword: string }> {
    const hash = await this.#passwords.hash(password, this.#bcryptCost);
    return {
      password: await loggedPassword(password, this.#dependencies),
      hashedPassword: Buffer.from(hash).toString('base64'),
    };
  }

  /**
   * Returns a token for a user's password. The password never leaves this member.
   * @throws EtcdError AuthNotEnabled, AuthFailed, NoPasswordUser, and the errors of reads and writes
   */
  async logIn(userName: string, password: string, address: string): Promise<LoginResult> {
    await this.#dependencies.reads.ready();
    const { auth } = this.#dependencies;
    if (!auth.isEnabled) throw new EtcdError('AuthNotEnabled');
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const hash = await this.#check(userName, password, address);
      const result = await this.#propose(userName);
      // Each hash has its own salt, so an equal hash proves that the password has not changed. All other
      // changes are checked when the token is used.
      if (this.#hashOf(userName) === hash) return result;
    }
    throw new EtcdError('AuthOldRevision');
  }

  /** Returns the hash with which the password was compared. */
  async #check(userName: string, password: string, address: string): Promise<string> {
    const { auth, metrics } = this.#dependencies;
    const user = auth.user(userName);
    if (user?.options?.noPassword === true) throw new EtcdError('NoPasswordUser');
    // Compare the password even if the user does not exist, so that the response time does not reveal it.
    const hash = this.#hashOf(userName) ?? this.#unknownHash;
    // All unknown names count as one account, so that guessing user names is slowed down too.
    const account = user === undefined ? '' : userName;
    const isCorrect = await this.#checks.isCorrect({ address, account, userName, password, hash });
    if (isCorrect && user !== undefined) return hash;
    metrics.failedLogins++;
    // Do not log the name: some users type their password there.
    this.#log.warn('invalid authentication was requested', { 'remote-addr': address });
    throw new EtcdError('AuthFailed');
  }

  #hashOf(userName: string): string | undefined {
    return this.#dependencies.auth.user(userName)?.password.toString('latin1');
  }

  #propose(name: string): Promise<LoginResult> {
    const { proposals, tokens } = this.#dependencies;
    const simpleToken = tokens.newSecret();
    const body = InternalAuthenticateRequest.encode({ name, simpleToken });
    return new Promise((resolve, reject) => {
      proposals.submit(RequestKind.authenticate, body, NOBODY, (error, result) => {
        if (result?.kind === 'login') resolve(result);
        else reject(error ?? new Error('a login was applied with an unexpected result'));
      });
    });
  }
}
