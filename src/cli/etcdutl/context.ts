import type { LogFields, Logger } from '../../base/logger.js';
import type { OptionValues } from '../framework/options.js';
import type { Terminal } from '../framework/terminal.js';

/** The environment of `etcdutl` commands. */
export interface UtlContext {
  readonly terminal: Pick<Terminal, 'write' | 'writeError' | 'showsProgress'> &
    Partial<Pick<Terminal, 'onInterrupt' | 'stdin'>>;
  readonly options: OptionValues;
  /** Writes to stderr. */
  readonly logger: Logger;
}

/** Writes log lines for people: time, level, caller, message, fields as JSON. */
export function consoleLogger(write: (text: string) => void, caller = 'etcdutl'): Logger {
  const line =
    (level: string) =>
    (message: string, fields: LogFields = {}): void => {
      const time = `${new Date().toISOString().slice(0, 19)}Z`;
      const json = Object.keys(fields).length === 0 ? '' : `\t${JSON.stringify(fields)}`;
      write(`${time}\t${level}\t${caller}\t${message}${json}\n`);
    };
  return {
    debug: () => {},
    info: line('info'),
    warn: line('warn'),
    error: line('error'),
    child: (name) => consoleLogger(write, name),
  };
}
