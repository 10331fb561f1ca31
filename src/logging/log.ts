import { closeSync, openSync, statSync } from 'node:fs';
import pino from 'pino';
import { backgroundClock } from '../base/clock.js';
import { errorText } from '../base/errors.js';
import type { LogFields, Logger } from '../base/logger.js';
import { nameQuota, reasonOf } from '../base/system-errors.js';
import type { LoggingConfig, LogRotation } from '../config/index.js';
import { LogFile, OPENING } from './log-file.js';
import { LINES_LOST, MAXIMUM_BUFFER_BYTES } from './rotating-file.js';

/** The server's logger: the common interface plus the level `fatal`, for errors that end the process. */
export interface DaemonLogger extends Logger {
  fatal(message: string, fields?: LogFields): void;
  /** Writes all buffered lines and closes the output. Await it before the process ends. */
  close(): Promise<void>;
}

/** An output for log lines. */
export interface Destination {
  write(line: string): void;
  close(): Promise<void>;
}

/** How long the process waits at its end for its last lines to be written, and for old files to be compressed. */
const CLOSE_TIMEOUT_MS = 1000;

const JOURNAL = 'systemd/journal';
const STANDARD_DESCRIPTORS: Readonly<Record<string, number>> = {
  stdout: 1,
  stderr: 2,
  [JOURNAL]: 2,
};

/** Priorities for the systemd journal, written as a prefix of each line (sd-daemon(3)). */
const JOURNAL_PRIORITIES: Readonly<Record<string, string>> = {
  debug: '<7>',
  info: '<6>',
  warn: '<4>',
  error: '<3>',
  fatal: '<2>',
};

/**
 * Whether the file may be renamed for rotation. Pipes and `/dev/stdout`, wherever it leads, may not.
 * `/dev/shm` is a file system like any other.
 */
const isOrdinaryFile = (path: string): boolean =>
  !/^\/dev\/(?!shm\/)/.test(path) && statSync(path).isFile();

/**
 * Opens stderr, stdout or a file for log lines. Lines are written in order and without blocking the event
 * loop; await `close` before the process ends. `onFailure` is told why lines cannot be written.
 * @throws an error of the operating system if a file cannot be opened
 */
export function openOutput(
  output: string,
  rotation: LogRotation | undefined,
  onFailure: (reason: string) => void = () => {},
  permissions = 0o644,
): Destination {
  // This name turns the log off on Windows too, which has no such file.
  if (output === '/dev/null' && process.platform === 'win32')
    return { write() {}, async close() {} };
  const descriptor = STANDARD_DESCRIPTORS[output];
  // Opening the file here reports errors at once; the stream opens it later and would report them late.
  if (descriptor === undefined) closeSync(openSync(output, OPENING, permissions));
  const stream = pino.destination({
    dest: descriptor ?? output,
    sync: false,
    append: true,
    mode: permissions,
    maxLength: MAXIMUM_BUFFER_BYTES,
  });
  // A closed pipe or a full disk must not end the server.
  stream.on('error', (error: Error) => onFailure(errorText(error)));
  stream.on('drop', () => onFailure(LINES_LOST));
  const isFile = descriptor === undefined && isOrdinaryFile(output);
  const file = isFile
    ? new LogFile(
        { path: output, rotation, permissions },
        { stream, onFailure, clock: backgroundClock },
      )
    : undefined;
  /** Writes the buffered lines, and closes the file. */
  const end = async (): Promise<void> => {
    await file?.stop();
    await new Promise<void>((resolve) => {
      stream.once('close', () => resolve());
      stream.end();
    });
  };
  let closed: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    // Either may take long: the disk may hang, and old files may be large.
    const finished = Promise.all([end(), file?.settled()]).catch(() => {});
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, CLOSE_TIMEOUT_MS);
    });
    await Promise.race([finished, late]);
    clearTimeout(timer);
    // Otherwise the process would keep trying to write the rest and never end.
    stream.destroy();
  };
  return {
    write(line) {
      if (closed === undefined) (file ?? stream).write(line);
    },
    close() {
      closed ??= close();
      return closed;
    },
  };
}

/** Why a file could not be opened, in Go's wording. */
export function reasonOfOpenFailure(error: unknown): string {
  const lacksReader = (error as NodeJS.ErrnoException).code === 'ENXIO';
  return lacksReader ? 'no process is reading from this pipe' : reasonOf(error);
}

/** `2026-01-02T03:04:05.123456Z`; with a time zone other than UTC, the offset replaces the Z. */
export function formatTimestamp(microseconds: number, offsetMinutes: number): string {
  const milliseconds = Math.floor(microseconds / 1000) + offsetMinutes * 60_000;
  const date = new Date(milliseconds).toISOString().slice(0, -1);
  const fraction = String(Math.floor(microseconds) % 1000).padStart(3, '0');
  if (offsetMinutes === 0) return `${date}${fraction}Z`;
  const magnitude = Math.abs(offsetMinutes);
  const hours = String(Math.floor(magnitude / 60)).padStart(2, '0');
  const minutes = String(magnitude % 60).padStart(2, '0');
  return `${date}${fraction}${offsetMinutes < 0 ? '-' : '+'}${hours}${minutes}`;
}

/** Wall-clock time in microseconds: the wall clock's time with the resolution of the monotonic clock. */
function microsecondClock(): () => number {
  let origin = performance.timeOrigin;
  return () => {
    const now = Date.now();
    let exact = origin + performance.now();
    if (Math.abs(exact - now) > 2) {
      origin += now - exact;
      exact = now;
    }
    return exact * 1000;
  };
}

/** Converts a JSON line to zap's console format: tab-separated, with the fields as one JSON object. */
function toConsoleLine(jsonLine: string): string {
  const { level, ts, caller, msg, ...fields } = JSON.parse(jsonLine) as Record<string, unknown>;
  const columns = [ts, level, caller, msg];
  if (Object.keys(fields).length > 0) columns.push(JSON.stringify(fields));
  return `${columns.join('\t')}\n`;
}

function journalPriority(jsonLine: string): string {
  const level = /^\{"level":"(\w+)"/.exec(jsonLine)?.[1] ?? '';
  return JOURNAL_PRIORITIES[level] ?? '<6>';
}

/** The server's log in etcd's format: level, ts, caller, msg, then the fields. */
export function createLogger(config: LoggingConfig, caller: string): DaemonLogger {
  const destinations = config.outputs.map((output) => openOutput(output, config.rotation));
  // If systemd started the service, write to standard error, which goes to the journal, with the priority as
  // a prefix.
  const isJournal = config.outputs.includes(JOURNAL) && process.env.JOURNAL_STREAM !== undefined;
  const nowMicroseconds = microsecondClock();
  const write = (line: string): void => {
    // Name `EDQUOT` here, because callers log the messages and stacks of errors unchanged.
    const plain = nameQuota(config.format === 'console' ? toConsoleLine(line) : line);
    const shown = isJournal ? `${journalPriority(line)}${plain}` : plain;
    for (const destination of destinations) destination.write(shown);
  };
  const root = pino(
    {
      level: config.level,
      base: null,
      timestamp() {
        const microseconds = nowMicroseconds();
        const offset = -new Date(microseconds / 1000).getTimezoneOffset();
        return `,"ts":"${formatTimestamp(microseconds, offset)}"`;
      },
      formatters: { level: (label) => ({ level: label }) },
    },
    { write },
  );
  const close = async (): Promise<void> => {
    await Promise.all(destinations.map((destination) => destination.close()));
  };
  const wrap = (inner: pino.Logger): DaemonLogger => ({
    // Pass the message as a field: pino would otherwise write it after the other fields.
    debug: (msg, fields) => inner.debug({ msg, ...fields }),
    info: (msg, fields) => inner.info({ msg, ...fields }),
    warn: (msg, fields) => inner.warn({ msg, ...fields }),
    error: (msg, fields) => inner.error({ msg, ...fields }),
    fatal: (msg, fields) => inner.fatal({ msg, ...fields }),
    child: (name) => wrap(root.child({ caller: name })),
    close,
  });
  return wrap(root.child({ caller }));
}

/** The log settings that apply until the configuration is loaded. */
export const INITIAL_LOGGING: LoggingConfig = {
  level: 'info',
  format: 'json',
  outputs: ['stderr'],
  rotation: undefined,
};
