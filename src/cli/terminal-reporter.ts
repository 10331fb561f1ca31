import { type Clock, systemClock } from '../base/clock.js';
import { eventOf } from '../base/log-events.js';
import type { LogFields } from '../base/logger.js';
import { shellLine } from '../base/shell-line.js';
import { type Config, type Environment, reachable } from '../config/index.js';
import { writeMessage } from '../daemon/standard-output.js';
import type { UserReporter } from '../daemon/user-reporter.js';
import type { RunningServer } from '../embed/index.js';
import type { DaemonLogger } from '../logging/log.js';
import { describeKvorum } from './overview.js';
import { ownCommand } from './own-command.js';

/** After this time without output, a user wonders whether anything is happening. */
const PATIENCE_MS = 3000;

const LOG_FLAG = /^--?log-(?:format|outputs|level)(?:=|$)/;
const LOG_VARIABLES = ['ETCD_LOG_FORMAT', 'ETCD_LOG_OUTPUTS', 'ETCD_LOG_LEVEL'];

/** Whether the operator started the server on a terminal and has not configured the log. */
export function isInteractiveStart(
  argv: readonly string[],
  environment: Environment,
  isTerminal: boolean,
): boolean {
  const isChosen =
    argv.some((argument) => LOG_FLAG.test(argument)) ||
    LOG_VARIABLES.some((name) => environment[name] !== undefined);
  return isTerminal && !isChosen;
}

interface TerminalReporterOptions {
  /** The command that the user types for this program. */
  readonly command: string;
  /** Whether the user's shell has ETCDCTL_ENDPOINTS, which the client does not take together with its flag. */
  readonly hasEndpointsVariable?: boolean;
}

interface TerminalReporterDependencies {
  readonly write: (text: string) => void;
  readonly clock: Clock;
}

/**
 * The output of a server that a user has started on a terminal: one line when it is ready, one line for each
 * problem, and nothing else.
 */
export class TerminalReporter implements UserReporter {
  readonly #options: TerminalReporterOptions;
  readonly #write: (text: string) => void;
  readonly #clock: Clock;
  #stopWaiting: (() => void) | undefined;
  #lastStep = 'the start';

  constructor(options: TerminalReporterOptions, dependencies: TerminalReporterDependencies) {
    this.#options = options;
    this.#write = dependencies.write;
    this.#clock = dependencies.clock;
  }

  openLog(): DaemonLogger {
    // Only a member opens a log. Help, a wrong flag and the proxies have nothing to wait for.
    this.#stopWaiting ??= this.#clock.setTimeout(() => {
      this.#write(`Still starting; the last step was: ${this.#lastStep}\n`);
    }, PATIENCE_MS);
    const line =
      (title: string) =>
      (message: string, fields: LogFields = {}): void => {
        // A user who has set no flags needs no warning about the defaults.
        const event = eventOf(fields);
        if (event === 'single-port' || event === 'default-setting') return;
        this.#write(describe(title, message, fields));
      };
    const logger: DaemonLogger = {
      debug() {},
      info: (message, fields) => {
        this.#lastStep = message;
        if (eventOf(fields) === 'stopped') this.#write('Stopped; the data is on disk.\n');
      },
      warn: line('Warning'),
      error: line('Error'),
      fatal: line('Error'),
      child: () => logger,
      close: async () => this.#stopWaiting?.(),
    };
    return logger;
  }

  serving(
    config: Config,
    { clientUrls, pageUrls }: Pick<RunningServer, 'clientUrls' | 'pageUrls'>,
  ): void {
    this.#stopWaiting?.();
    const example = firstCommand(config, clientUrls, this.#options);
    const where = clientUrls.join(' and ');
    this.#write(`${describeKvorum()}, serves ${where} from ${config.dataDir}. ${example}\n`);
    if (pageUrls.length > 0) this.#write(`Web UI: ${pageUrls.map(reachable).join(' or ')}\n`);
  }
}

/** A command to try, with the flags that a client of this server needs. */
function firstCommand(
  { clientTls, advertiseClientUrls, initialRootPasswordFile }: Config,
  clientUrls: readonly string[],
  { command, hasEndpointsVariable }: TerminalReporterOptions,
): string {
  const isSecure = (url: string): boolean => /^(?:https|unixs):/.test(url);
  const served = reachable(clientUrls.find((url) => !isSecure(url)) ?? clientUrls[0] ?? '');
  // A certificate has the advertised name, and often not 127.0.0.1.
  const url = isSecure(served) ? (advertiseClientUrls.find(isSecure) ?? served) : served;
  const words = ['put', 'greeting', 'hello'];
  if (!hasEndpointsVariable && url !== 'http://127.0.0.1:2379') words.push(`--endpoints=${url}`);
  const { trustedCaFile, clientCertAuth, certFile } = clientTls;
  const needsCertificate = isSecure(url) && (clientCertAuth || trustedCaFile !== '');
  if (needsCertificate)
    words.push(`--cacert=${trustedCaFile || 'FILE'}`, '--cert=FILE', '--key=FILE');
  // The server does not know who has signed its certificate.
  else if (isSecure(url))
    words.push(certFile === '' ? '--insecure-skip-tls-verify' : '--cacert=FILE');
  if (initialRootPasswordFile) words.push('--user=root');
  const variable = hasEndpointsVariable ? `ETCDCTL_ENDPOINTS=${shellLine(url)} ` : '';
  const title = words.some((word) => word.endsWith('=FILE')) ? 'Try, with your files' : 'Try';
  return `${title}: ${variable}${command} ${shellLine(...words)}`;
}

/** A message with those fields that explain its cause. */
function describe(title: string, message: string, fields: LogFields): string {
  const { error, advice, ...others } = fields;
  const isOver = eventOf(fields) === 'start-failed';
  const subject = isOver ? 'kvorum cannot start' : message;
  const details = Object.entries(others).map(([name, value]) => `${name} ${String(value)}`);
  const list = details.length === 0 ? '' : ` (${details.join(', ')})`;
  const reason = error === undefined ? '' : `: ${String(error)}`;
  const help = advice === undefined ? '' : `\nSolution: ${String(advice)}`;
  return `${isOver ? 'Error' : title}: ${subject}${list}${reason}${help}\n`;
}

/** The terminal output of this process. */
export function terminalReporter(environment: Environment): TerminalReporter {
  const command = ownCommand(environment);
  const hasEndpointsVariable = environment.ETCDCTL_ENDPOINTS !== undefined;
  return new TerminalReporter(
    { command, hasEndpointsVariable },
    { write: writeMessage, clock: systemClock },
  );
}
