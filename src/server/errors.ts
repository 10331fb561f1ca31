/** A member without data can neither bootstrap nor join its cluster; the message says why. */
export class BootstrapError extends Error {
  override readonly name = 'BootstrapError';
}

/** The data directory cannot be used. The message names the file and a solution. */
export class DataDirectoryError extends Error {
  override readonly name = 'DataDirectoryError';
}

/** The advice if a part of the data is missing. */
export const REPLACE_MEMBER =
  'remove this member with "etcdctl member remove", and only if that succeeds, move its data aside and add it again with ' +
  '"etcdctl member add"; a cluster of one is restored from a snapshot or its backup';

/** A snapshot file or the target of the restore cannot be used; the message says why. */
export class RestoreError extends Error {
  override readonly name = 'RestoreError';
}

export const REMOVED_TEXT = 'the member has been permanently removed from the cluster';
