/** Words the errors of the operating system as Go does: `open /a: read-only file system`. */
import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';

/** Node's wording: `EROFS: read-only file system, rename '/a' -> '/b'`. It may be part of a longer message. */
const NODE_ERROR =
  /\b(E[A-Z]{2,12}): ([^,\n]{1,80}), (\w+)(?: '([^\n]*?)'(?: -> '([^\n]*?)')?(?![\w/]))?/g;

/** The errors that come from a path that a user has chosen. */
const REASONS: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EEXIST: 'file exists',
  EISDIR: 'is a directory',
  ELOOP: 'too many levels of symbolic links',
  ENAMETOOLONG: 'file name too long',
  ENOTDIR: 'not a directory',
  ENOTSUP: 'operation not supported',
  ENXIO: 'no such device or address',
  EPERM: 'operation not permitted',
  EROFS: 'read-only file system',
  ESPIPE: 'a pipe or terminal cannot be used here, only a regular file',
  EXDEV: 'on different file systems',
};
/** File systems report in these ways that they lack hard links. */
const NO_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS'];
const NO_WORKING_DIRECTORY = 'the working directory has been removed: change to another one';

/** The errno of `EDQUOT`, for which Node.js has no code or message. Windows lacks it, and never reports 122. */
export const QUOTA_ERRNO = -(constants.errno.EDQUOT ?? 122);
const UNNAMED_QUOTA = `Unknown system error ${QUOTA_ERRNO}: Unknown system error ${QUOTA_ERRNO}`;
const NAMED_QUOTA = 'EDQUOT: disk quota exceeded';

/** Replaces Node's placeholder for `EDQUOT` in `text` with a code and message like those of other errors. */
export const nameQuota = (text: string): string => text.replaceAll(UNNAMED_QUOTA, NAMED_QUOTA);

/** The error's message, with `EDQUOT` spelled out. The message from `writeSync` lacks even the errno. */
export function messageOf({ errno, message }: NodeJS.ErrnoException): string {
  if (errno !== QUOTA_ERRNO) return nameQuota(message);
  return nameQuota(message).replace('UNKNOWN: unknown error', NAMED_QUOTA);
}

/** Other messages, and the users' text in them, may have the same form. */
const isOfNode = (code: string, text: string): boolean =>
  `${code}: ${text}` === NAMED_QUOTA ||
  [...getSystemErrorMap().values()].some(([name, words]) => name === code && words === text);

/**
 * Rewrites the errors in a message that come from a wrong path. Others keep their code, such as `EIO` and `ENOSPC`,
 * by which operators search logs; `includesAll` rewrites those too.
 */
export function wordSystemErrors(message: string, includesAll = false): string {
  if (message.includes('uv_cwd'))
    return message.replace(/\bENOENT: .*uv_cwd/, NO_WORKING_DIRECTORY);
  return nameQuota(message).replace(
    NODE_ERROR,
    (whole, code: string, text: string, call: string, path?: string, target?: string) => {
      if (!isOfNode(code, text)) return whole;
      const lacksLinks = call === 'link' && NO_LINKS.includes(code);
      const known = lacksLinks ? 'the file system does not allow hard links' : REASONS[code];
      if (known === undefined && !includesAll) return whole;
      return `${[call, path, target].filter(Boolean).join(' ')}: ${known ?? text}`;
    },
  );
}

/** Why a call failed, without the call and its path: `read-only file system`. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { code = '' } = error as NodeJS.ErrnoException;
  if (code === 'ENOENT') return 'no such file or directory';
  const [[, , text] = []] = messageOf(error).matchAll(NODE_ERROR);
  return REASONS[code] ?? text ?? error.message;
}
