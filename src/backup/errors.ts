/** A backup cannot be read, or the request does not fit it; the message says why. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
}

/** A file of a backup does not hold what was written into it. */
export class DamageError extends BackupError {}

/** A file of a backup is gone, although its storage is available. */
export class MissingFileError extends DamageError {}

/** A file does not fit the key, and no other file has shown that the key is right. */
export class WrongKeyError extends BackupError {}
