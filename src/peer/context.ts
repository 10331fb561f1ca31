import type { Clock } from '../base/clock.js';
import type { LimitedLog } from '../base/limited-log.js';
import type { Logger } from '../base/logger.js';
import type { PeerConnector } from './connector.js';
import type { Inbox } from './inbox.js';
import type { PeerHandlers, PeerSettings } from './options.js';
import type { Reports } from './reports.js';

/** Objects that all parts of one transport share. */
export interface PeerContext {
  readonly settings: PeerSettings;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limitedLog: LimitedLog;
  readonly connector: PeerConnector;
  readonly handlers: PeerHandlers;
  readonly inbox: Inbox;
  readonly reports: Reports;
}
