import { parseDurationNanoseconds } from '../base/go/duration.js';
import { goQuote } from '../base/go/text.js';
import { invalidConfig } from './errors.js';
import type { FlagValues } from './flags.js';

/** Settings of continuous backups. */
export interface BackupConfig {
  /** Empty: no backups. */
  readonly url: string;
  /** File with the key; empty if backups are not encrypted. */
  readonly encryptionKeyFile: string;
  /** Interval between backups of the whole store. */
  readonly baseIntervalMs: number;
  /** How far back the store can be restored; 0: no limit. */
  readonly retentionMs: number;
}

const DAY_MS = 86_400_000;

/** @throws StartError */
export function backupConfig(values: FlagValues): BackupConfig {
  const baseIntervalMs = values['backup-base-interval'];
  if (baseIntervalMs <= 0) throw invalidConfig('--backup-base-interval must be >0');
  const retentionMs = parseRetention(values['backup-retention']);
  const encryptionKeyFile = values['backup-encryption-key-file'];
  return { url: values['backup-url'], encryptionKeyFile, baseIntervalMs, retentionMs };
}

/** Parses a duration that may start with days, which Go's durations do not support. */
function parseRetention(text: string): number {
  const [days = '', count = 0] = /^(\d+)d/.exec(text) ?? [];
  const rest = text.slice(days.length);
  try {
    const restMs = rest === '' && days !== '' ? 0 : Number(parseDurationNanoseconds(rest)) / 1e6;
    if (restMs >= 0) return Number(count) * DAY_MS + restMs;
  } catch {
    // The error is reported below.
  }
  throw invalidConfig(`--backup-retention is a time like 7d or 36h, not ${goQuote(text)}`);
}
