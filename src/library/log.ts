import { type Logger, silentLogger } from '../base/logger.js';
import type { Settings } from './settings.js';

/** A server's log, and the function that closes it. */
export interface OpenLog {
  readonly logger: Logger;
  readonly writeAudit: ((line: string) => void) | undefined;
  close(): Promise<void>;
}

/** Opens the server's log and writes the notices about its flags. */
export async function openLog({ config, notices }: Settings): Promise<OpenLog> {
  if (notices === undefined && config.auditLog === '') {
    return { logger: silentLogger, writeAudit: undefined, close: async () => {} };
  }
  // Loaded only if logging is enabled.
  const { createLogger } = await import('../logging/log.js');
  const { openAuditLog } = await import('../logging/audit-file.js');
  if (notices === undefined) {
    const audit = openAuditLog(config, silentLogger);
    return {
      logger: silentLogger,
      writeAudit: audit?.write,
      close: async () => audit?.close(),
    };
  }
  const logger = createLogger(config.logging, 'library/log');
  const audit = openAuditLog(config, logger);
  for (const { level, message, fields } of notices) logger[level](message, fields);
  const close = async (): Promise<void> => {
    await Promise.all([logger.close(), audit?.close()]);
  };
  return { logger, writeAudit: audit?.write, close };
}
