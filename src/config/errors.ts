import { FlagValueError } from '../base/go/text.js';
import { eventFields } from '../base/log-events.js';
import type { LogFields } from '../base/logger.js';

/** A log line created before the logger exists. The program writes it later. */
export interface Notice {
  readonly level: 'info' | 'warn' | 'fatal';
  readonly message: string;
  readonly fields: LogFields;
}

/** A protection that was asked for, and is ignored; see protections.ts. */
export interface Unmet {
  readonly message: string;
  readonly advice: string;
  /** The flags that may be meant. If one is in effect, nothing is missing. */
  readonly flags?: readonly string[];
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
  /** What the user may have meant. It is a part of the report; the message is etcd's. */
  readonly advice: string | undefined;

  constructor(message: string, exitCode: number, report: StartReport, advice?: string) {
    super(message);
    this.name = 'StartError';
    this.exitCode = exitCode;
    this.report = report;
    this.advice = advice;
  }
}

/** The command line cannot be parsed: prints the reason and the usage, exit code 2. */
export function usageError(reason: string, usage: string, advice?: string): StartError {
  // The advice comes last, where it does not scroll out of sight.
  const end = advice === undefined ? '' : `${reason}\n${advice}\n`;
  return new StartError(reason, 2, { text: `${reason}\n${usage}\n${end}` }, advice);
}

/** The values can be parsed, but the configuration is invalid: exit code 1. */
export function invalidConfig(reason: string, advice?: string): StartError {
  const line = {
    level: 'warn',
    message: 'failed to verify flags',
    fields: eventFields(
      'start-failed',
      advice === undefined ? { error: reason } : { error: reason, advice },
    ),
  } as const;
  return new StartError(reason, 1, { line }, advice);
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
    line: { level: 'fatal', message, fields: eventFields('start-failed', { error: reason }) },
  });
}

/** An invalid flag value, and what the user may have meant. */
export class AdvisedValueError extends FlagValueError {
  readonly advice: string | undefined;

  constructor(reason: string, advice: string | undefined) {
    super(reason);
    this.advice = advice;
  }
}

export const adviceOf = (error: FlagValueError): string | undefined =>
  error instanceof AdvisedValueError ? error.advice : undefined;
