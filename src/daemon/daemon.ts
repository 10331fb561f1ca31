import { existsSync, readdirSync, writeSync } from 'node:fs';
import { type Clock, systemClock } from '../base/clock.js';
import { asError, errorText, withCause } from '../base/errors.js';
import { DAMAGED_MEMBER, layoutOf, MEMBER_DIRECTORY } from '../base/layout.js';
import { eventFields, eventOf } from '../base/log-events.js';
import type { Logger } from '../base/logger.js';
import { type Random, systemRandom } from '../base/random.js';
import { maskArguments, maskUrls } from '../base/secrets.js';
import { KVORUM_VERSION, SERVER_VERSION } from '../base/version.js';
import { namingVariables } from '../config/environment.js';
import {
  type Config,
  dataRefused,
  describeSettings,
  invalidConfig,
  type LaunchRequest,
  type Notice,
  StartError,
  startFailed,
} from '../config/index.js';
import { hasLog } from '../config/load.js';
import { verifyInitialMember } from '../discovery/own-urls.js';
import { openAuditLog } from '../logging/audit-file.js';
import {
  createLogger,
  type DaemonLogger,
  type Destination,
  INITIAL_LOGGING,
  reasonOfOpenFailure,
} from '../logging/log.js';
import { adviceFor } from './advice.js';
import { traceHeaders } from './header-trace.js';
import { governMemory } from './memory/index.js';
import { Sandbox } from './sandbox.js';
import { notifyReady, notifyStatus } from './service-notify.js';
import { writeMessage } from './standard-output.js';
import { StartStatus } from './start-status.js';
import type { UserReporter } from './user-reporter.js';

/** Starts the server: see `startServer` in src/embed. */
export type StartServer = (
  config: Config,
  dependencies: {
    logger: Logger;
    clock: Clock;
    random: Random;
    ownsProcess: true;
    writeAudit: ((line: string) => void) | undefined;
  },
) => Promise<RunningServer>;

export interface RunningServer {
  /** URLs of the web UI (`--ui`). */
  readonly pageUrls: readonly string[];
  /** URLs for clients. */
  readonly clientUrls: readonly string[];
  stop(): Promise<void>;
  /** Resolves when the server has ended, for any reason, for example because the member was removed. */
  readonly stopped: Promise<void>;
}

type Start = Extract<LaunchRequest, { action: 'start' }>;

/** Writes only etcd's log lines. */
const LOG_LINES: UserReporter = {
  openLog: (config) => createLogger(config, 'cli/etcd'),
  serving() {},
};

/** Logs the warnings collected so far, then runs a member until a signal arrives or it ends by itself. */
export async function runDaemon(
  argv: readonly string[],
  outcome: Start | StartError,
  reporter: UserReporter = LOG_LINES,
): Promise<void> {
  let logger = reporter.openLog(INITIAL_LOGGING);
  watchProcess(() => logger);
  const introduce = (): void => {
    const versions = { 'kvorum-version': KVORUM_VERSION, 'etcd-version': SERVER_VERSION };
    logger.info('kvorum, an etcd-compatible key-value server', versions);
    logNotices(logger, outcome.notices);
    logger.info('Running: ', { args: maskArguments([process.argv[1] ?? 'etcd', ...argv]) });
  };
  try {
    if (outcome instanceof StartError) {
      introduce();
      throw outcome;
    }
    logger = openLog(outcome.config, reporter);
    introduce();
    logger.info('starting an etcd server', describeSettings(outcome.config));
    checkUnit(argv, outcome.config, logger);
    await serve(outcome.config, logger, reporter);
  } catch (error) {
    const config = outcome instanceof StartError ? undefined : outcome.config;
    await fail(logger, error, config, outcome.notices);
  }
}

/**
 * Reports the faults of a systemd unit. Those that would lose data or settings end the first start. A member that has
 * its data goes on, and so does one that is only a child of the service, as in a build server's tests.
 * @throws StartError
 */
function checkUnit(argv: readonly string[], config: Config, logger: Logger): void {
  const { DAEMON_ARGS = '', SYSTEMD_EXEC_PID = process.pid } = process.env;
  const mayRefuse = (): boolean =>
    Number(SYSTEMD_EXEC_PID) === process.pid &&
    !hasLog(layoutOf(config.dataDir, config.walDir).walDirectory);
  if (argv.length === 0 && DAEMON_ARGS.trim() !== '') {
    const problem = 'DAEMON_ARGS is set, but its flags were not passed';
    const advice = 'append $DAEMON_ARGS to ExecStart= in the unit, as in deploy/etcd.service';
    if (mayRefuse()) throw invalidConfig(problem, advice);
    logger.warn(problem, { advice });
  }
  const obstacles = Sandbox.ofProcess(process.env)?.obstacles(config) ?? [];
  for (const { path, advice, losesData } of obstacles) {
    if (losesData && mayRefuse()) throw invalidConfig(`${path} would lose its data`, advice);
    logger.warn('the service cannot use a path as configured', { path, advice });
  }
}

function openLog(config: Config, reporter: UserReporter): DaemonLogger {
  try {
    return reporter.openLog(config.logging);
  } catch (error) {
    const { path = '' } = error as NodeJS.ErrnoException;
    const reason = reasonOfOpenFailure(error);
    throw withCause(
      invalidConfig(`open sink ${JSON.stringify(path)}: open ${path}: ${reason}`),
      error,
    );
  }
}

/** The process ends only when both logs are completely written. */
function closingBoth(logger: DaemonLogger, audit: Destination): DaemonLogger {
  const close = async (): Promise<void> => {
    // Close the audit log first, so that a failure of its last lines is still logged.
    await audit.close();
    await logger.close();
  };
  return { ...logger, close };
}

function logNotices(logger: DaemonLogger, notices: readonly Notice[]): void {
  for (const { level, message, fields } of notices) logger[level](message, fields);
}

async function serve(config: Config, log: DaemonLogger, reporter: UserReporter): Promise<void> {
  // First, so that the pool's threads get no arenas of their own.
  governMemory();
  await checkDataDirectory(config, log);
  traceHeaders(process.env, writeMessage);
  const audit = openAuditLog(config, log);
  const logger = audit === undefined ? log : closingBoth(log, audit);
  // A start may wait for other members for hours. It can be cut off at any point, because the next one
  // continues from whatever a crash leaves.
  let server: RunningServer | undefined;
  stopOnSignals({ stop: async () => server?.stop() }, logger);
  const startServer = await loadServer();
  const status = new StartStatus((text) => notifyStatus(process.env, text), systemClock);
  const tools = { logger: status.watch(logger), clock: systemClock, random: systemRandom };
  server = await startServer(config, { ...tools, ownsProcess: true, writeAudit: audit?.write });
  reporter.serving(config, server);
  await status.end();
  await notifyReady(process.env, logger);
  try {
    await server.stopped;
  } catch (error) {
    logger.fatal('the member must stop', { error: describeFailure(error) });
    await exit(logger, 1);
  }
  // If a signal stopped the server, its handler ends the process; otherwise the member ended by itself.
  if (!stopping) await exit(logger, 0);
}

async function loadServer(): Promise<StartServer> {
  // Loaded only when a member is about to start, so that invalid settings are reported sooner.
  return (await import('../embed/index.js')).startServer;
}

/** A data directory with a log needs no bootstrap settings; a new one needs valid ones. */
async function checkDataDirectory(config: Config, logger: DaemonLogger): Promise<void> {
  const { dataDir } = config;
  const names = existsSync(dataDir) ? readdirSync(dataDir) : [];
  const hasMember = names.includes(MEMBER_DIRECTORY);
  if (names.includes('proxy')) {
    const text = hasMember
      ? 'invalid datadir; both member and proxy directories exist'
      : 'v2 http proxy has already been deprecated in 3.6';
    throw new StartError(text, 2, { text: `panic: ${text}\n` });
  }
  for (const filename of names) {
    if (filename === MEMBER_DIRECTORY || filename.startsWith(DAMAGED_MEMBER)) continue;
    const fields = { filename, 'data-dir': dataDir };
    logger.warn('found invalid file under data directory', fields);
  }
  const fields = { 'data-dir': dataDir, 'dir-type': hasMember ? 'member' : 'empty' };
  const message = hasMember
    ? 'server has already been initialized'
    : 'Initialize and start etcd server';
  logger.info(message, fields);
  if (hasLog(layoutOf(dataDir, config.walDir).walDirectory)) return;
  await verifyInitialMember(config, { clock: systemClock, logger });
}

let stopping = false;

/**
 * Stops the server on SIGTERM and SIGINT, then ends the process with the same signal, as systemd and shells
 * expect. Process 1 of a container cannot end itself with a signal, so it exits. It ignores both signals until this
 * is called, so call it before a long start.
 */
export function stopOnSignals(server: Pick<RunningServer, 'stop'>, logger: DaemonLogger): void {
  const stop = (signal: 'SIGTERM' | 'SIGINT'): void => {
    if (stopping) return;
    stopping = true;
    const name = signal === 'SIGTERM' ? 'terminated' : 'interrupt';
    logger.info('received signal; shutting down', { signal: name });
    server.stop().then(
      () => endBySignal(signal, logger),
      (error: unknown) => fail(logger, error),
    );
  };
  process.on('SIGTERM', stop);
  process.on('SIGINT', stop);
}

async function endBySignal(signal: 'SIGTERM' | 'SIGINT', logger: DaemonLogger): Promise<void> {
  if (process.pid === 1) await exit(logger, 0);
  await logger.close();
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

async function exit(logger: DaemonLogger, code: number): Promise<never> {
  await logger.close();
  return process.exit(code);
}

/** Writes Node's warnings and uncaught errors as log lines; Node's own format would break the log. */
export function watchProcess(logger: () => DaemonLogger): void {
  process.removeAllListeners('warning');
  process.on('warning', (warning) => {
    logger().warn('runtime warning', { error: `${warning.name}: ${warning.message}` });
  });
  const crash = (error: unknown): void => {
    const { message, stack } = asError(error);
    logger().fatal('unexpected error', { error: message, stacktrace: stack });
    void exit(logger(), 2);
  };
  process.on('uncaughtException', crash);
  process.on('unhandledRejection', crash);
}

/**
 * Ends the process after a failed start. Logs the reason and, if the configuration allows a guess, advice.
 */
async function fail(
  logger: DaemonLogger,
  error: unknown,
  config?: Config,
  notices: readonly Notice[] = [],
): Promise<never> {
  const failure = error instanceof StartError ? error : asStartError(error);
  if ('text' in failure.report) {
    await logger.close();
    writeSync(2, failure.report.text);
  } else {
    const { level, message } = failure.report.line;
    const fields = { ...namingVariables(failure.report.line.fields, notices) };
    if (typeof fields.error === 'string') fields.error = maskUrls(fields.error);
    const advice =
      Sandbox.ofProcess(process.env)?.adviceFor(error, config) ??
      (config && adviceFor(error, config));
    const advised = advice === undefined ? fields : { ...fields, advice };
    logger[level](message, eventFields(eventOf(fields), advised));
  }
  return exit(logger, failure.exitCode);
}

/** Errors about existing data, by class name: the classes are part of the server, which is loaded late. */
const DATA_ERRORS = [
  'DataDirectoryError',
  'BackendLockedError',
  'BackendFormatError',
  'BackendSpaceError',
];

function asStartError(error: unknown): StartError {
  const isDataError = error instanceof Error && DATA_ERRORS.includes(error.name);
  return isDataError ? dataRefused(errorText(error)) : startFailed(describeFailure(error));
}

/** Describes errors of the operating system with Go's texts, other errors with their own. */
export function describeFailure(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const details = error as NodeJS.ErrnoException & { address?: string; port?: number };
  if (details.syscall !== 'listen' || details.address === undefined) return errorText(error);
  const host = details.address.includes(':') ? `[${details.address}]` : details.address;
  const isSocket = details.port === undefined || details.port < 0;
  const where = isSocket ? `unix ${details.address}` : `tcp ${host}:${details.port}`;
  const reasons: Readonly<Record<string, string>> = {
    EADDRINUSE: 'address already in use',
    EADDRNOTAVAIL: 'cannot assign requested address',
    EACCES: 'permission denied',
    EPERM: 'operation not permitted',
    EROFS: 'read-only file system',
  };
  return `listen ${where}: bind: ${reasons[details.code ?? ''] ?? error.message}`;
}
