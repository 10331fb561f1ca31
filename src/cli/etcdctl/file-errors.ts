import { isPipe } from '../../base/pipes.js';
import { reasonOf } from '../../base/system-errors.js';
import { CommandError } from '../framework/exit.js';

/** Why a file could not be opened, in Go's wording. */
export function openErrorText(path: string, error: unknown): string {
  return `open ${path}: ${reasonOf(error)}`;
}

/** These are links to what the process has open, which may be a regular file. */
const OPEN_DESCRIPTOR = /^\/(?:dev\/std(?:in|out|err)|(?:dev|proc\/[^/]+)\/fd\/\d+)$/;

/**
 * A snapshot gets its name by a rename, which would replace a pipe or a device instead of writing to it.
 * @throws CommandError
 */
export function checkSnapshotTarget(path: string, exitCode: number): void {
  if (!OPEN_DESCRIPTOR.test(path) && !isPipe(path)) return;
  const problem = `${path} is a pipe, a terminal or a device`;
  throw new CommandError(exitCode, `${problem}: a snapshot is written only to a regular file`);
}
