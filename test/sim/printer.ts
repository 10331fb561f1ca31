import type { Logger } from '../../src/base/logger.js';

/** Prints what a member logs, with the virtual time. */
export function printer(name: string, time: { readonly nowMs: number }): Logger {
  const print =
    (level: string) =>
    (message: string, fields = {}): void =>
      console.log(
        `    ${time.nowMs.toFixed(0)} ${name} ${level}: ${message} ${JSON.stringify(fields)}`,
      );
  const logger: Logger = {
    debug() {},
    info: print('info'),
    warn: print('warn'),
    error: print('error'),
    child: () => logger,
  };
  return logger;
}
