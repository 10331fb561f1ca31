import { constants } from 'node:os';

const errno = -(constants.errno.EDQUOT ?? 122);
const UNKNOWN = `Unknown system error ${errno}`;

/** A write beyond a quota: from most calls of Node.js, from `writeSync`, and once libuv knows the code. */
export const NODE_QUOTA_ERRORS = [
  [UNKNOWN, UNKNOWN],
  ['UNKNOWN', 'unknown error'],
  ['EDQUOT', 'disk quota exceeded'],
].map(([code, text]) => Object.assign(new Error(`${code}: ${text}, write`), { code, errno }));

/** With those of LevelDB on glibc, macOS and musl. */
export const QUOTA_ERRORS = [
  ...NODE_QUOTA_ERRORS,
  ...['Disk quota exceeded', 'Disc quota exceeded', 'Quota exceeded'].map(
    (text) => new Error(`IO error: /data/000003.log: ${text}`),
  ),
];
