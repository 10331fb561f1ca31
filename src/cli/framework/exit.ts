/** Exit codes of etcdctl. */
export const EXIT = {
  ok: 0,
  error: 1,
  badConnection: 2,
  invalidInput: 3,
  badFeature: 4,
  interrupted: 5,
  /** Our own, for `lock --wait-timeout`. It is `EX_TEMPFAIL` of sysexits.h: try again later. */
  lockBusy: 75,
  badArguments: 128,
} as const;

/**
 * Ends the program with `exitCode`: one of {@link EXIT}, or that of a program it has run. Prints `Error:
 * message` on stderr first, unless the message is empty.
 */
export class CommandError extends Error {
  readonly exitCode: number;

  constructor(exitCode: number, message: string) {
    super(message);
    this.name = 'CommandError';
    this.exitCode = exitCode;
  }
}

export const badArguments = (message: string): CommandError =>
  new CommandError(EXIT.badArguments, message);
