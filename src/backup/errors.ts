/** A backup cannot be read, or the request does not fit it; the message says why. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
}

/** Its message ends with a command, so nothing may follow on that line. */
export class AdvisedError extends BackupError {}

/** A file of a backup does not hold what was written into it. */
export class DamageError extends BackupError {}

/**
 * For `catch`, where another file can be used instead. @throws the error unless it reports damage
 */
export function skipDamage(error: unknown): undefined {
  if (!(error instanceof DamageError)) throw error;
}

/** A file of a backup is gone, although its storage is available. */
export class MissingFileError extends DamageError {}

/** A file does not fit the key, and no other file has shown that the key is right. */
export class WrongKeyError extends BackupError {}

/** The flags with which the calling program takes a time and a revision. */
interface MomentFlags {
  readonly at: string;
  readonly revision: string;
}

/** The moment cannot be restored, but another one can. The message has the flags of `etcdutl`. */
export class MomentError extends BackupError {
  readonly describe: (flags: MomentFlags) => string;

  constructor(describe: (flags: MomentFlags) => string) {
    super(describe({ at: '--at', revision: '--revision' }));
    this.describe = describe;
  }
}

/** Whether a service has refused a call for its credentials. */
export const isDenied = (error: unknown): boolean =>
  error instanceof BackupError && 'status' in error && error.status === 403;
