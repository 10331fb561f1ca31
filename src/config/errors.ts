import type { LogFields } from '../base/logger.js';

/** A log line created before the logger exists. The program writes it later. */
export interface Notice {
  readonly level: 'info' | 'warn' | 'fatal';
  readonly message: string;
  readonly fields: LogFields;
}

/** The output of a failed start: plain text, or one structured log line (always on stderr). */
export type StartReport = { readonly text: string } | { readonly line: Notice };

/** The program cannot start. The error contains the output for stderr and the exit code. */
export class StartError extends Error {
  readonly exitCode: number;
  readonly stream = 'stderr';
  readonly report: StartReport;
  /** Earlier log lines that must be written first. */
  notices: readonly Notice[] = [];

  constructor(message: string, exitCode: number, report: StartReport) {
    super(message);
    this.name = 'StartError';
    this.exitCode = exitCode;
    this.report = report;
  }
}

/** The command line cannot be parsed: prints the reason and the usage, exit code 2. */
export function usageError(reason: string, usage: string): StartError {
  return new StartError(reason, 2, { text: `${reason}\n${usage}\n` });
}

/** The values can be parsed, but the configuration is invalid: exit code 1. */
export function invalidConfig(reason: string): StartError {
  const line = {
    level: 'warn',
    message: 'failed to verify flags',
    fields: { error: reason },
  } as const;
  return new StartError(reason, 1, { line });
}

/** Any failure after validation. etcd reports all of them as `discovery failed`. */
export function startFailed(reason: string): StartError {
  return failedWith('discovery failed', reason);
}

/** The data directory cannot be used. etcd panics in each of these cases. */
export function dataRefused(reason: string): StartError {
  return failedWith('cannot start on the data directory', reason);
}

function failedWith(message: string, reason: string): StartError {
  return new StartError(reason, 1, {
    line: { level: 'fatal', message, fields: { error: reason } },
  });
}
