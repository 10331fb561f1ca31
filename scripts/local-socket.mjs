import { basename, join } from 'node:path';

/** A socket's path for the owner of this temporary directory. On Windows, Node.js has named pipes instead. */
export const socketPathFor = (directory) =>
  process.platform === 'win32' ? `//./pipe/${basename(directory)}` : join(directory, 'socket');
