import type { Config, LoggingConfig } from '../config/index.js';
import type { RunningServer } from '../embed/index.js';
import type { DaemonLogger } from '../logging/log.js';

/** How a member reports to the user who started it. */
export interface UserReporter {
  /**
   * Opens the member's log.
   * @throws an error of the operating system if a file cannot be opened
   */
  openLog(config: LoggingConfig): DaemonLogger;
  /** Reports that the server is ready. */
  serving(config: Config, server: Pick<RunningServer, 'clientUrls' | 'pageUrls'>): void;
}
