import { type Clock, systemClock } from '../base/clock.js';
import { withCause } from '../base/errors.js';
import type { Logger } from '../base/logger.js';
import { type Config, invalidConfig, type LogRotation } from '../config/index.js';
import { type Destination, openOutput, reasonOfOpenFailure } from './log.js';

/** Old logs are kept for a while, but must not fill the disk. */
const ROTATION: LogRotation = {
  maxSizeBytes: 100 * 1024 * 1024,
  maxAgeDays: 0,
  maxBackups: 20,
  usesLocalTime: false,
  compress: true,
};

/** On a full disk every line fails, so warn only this often. */
const WARN_AGAIN_MS = 60_000;

/** Lines wait for others for so long, or until they have this length together. */
const BATCH_MS = 10;
const BATCH_LENGTH = 16_000;

/**
 * Passes lines on in batches. For each line, the output would otherwise measure its whole buffer
 * and wake a thread.
 */
export function inBatches(output: Destination, clock: Pick<Clock, 'setTimeout'>): Destination {
  let batch = '';
  let cancelTimer: (() => void) | undefined;
  const flush = (): void => {
    cancelTimer?.();
    cancelTimer = undefined;
    if (batch !== '') output.write(batch);
    batch = '';
  };
  return {
    write(line) {
      batch += line;
      if (batch.length >= BATCH_LENGTH) flush();
      else cancelTimer ??= clock.setTimeout(flush, BATCH_MS);
    },
    close() {
      flush();
      return output.close();
    },
  };
}

/**
 * Opens the file of `--audit-log`; returns undefined if the flag is not set.
 * @throws StartError if it cannot be opened
 */
export function openAuditLog(
  { auditLog }: Pick<Config, 'auditLog'>,
  logger: Logger,
): Destination | undefined {
  if (auditLog === '') return undefined;
  let quietUntilMs = 0;
  const warn = (reason: string): void => {
    if (performance.now() < quietUntilMs) return;
    quietUntilMs = performance.now() + WARN_AGAIN_MS;
    logger.warn('the audit log cannot be written', { path: auditLog, error: reason });
  };
  try {
    // It contains keys and users, which not everybody may know.
    return inBatches(openOutput(auditLog, ROTATION, warn, 0o600), systemClock);
  } catch (error) {
    throw withCause(
      invalidConfig(`--audit-log: open ${auditLog}: ${reasonOfOpenFailure(error)}`),
      error,
    );
  }
}
