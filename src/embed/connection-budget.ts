import { forwardingConnections } from '../base/process-limits.js';
import { StartError } from '../config/index.js';
import { ConnectionLimit } from '../transport/index.js';

/**
 * Files reserved for other purposes than accepted connections: the WAL, the database, outgoing
 * connections.
 */
export const RESERVED_FILES = 150;
/**
 * Of the remaining files, the share reserved for other members; health probes and metrics get the same share.
 */
const SIDE_SHARE = 1 / 8;
export const MAX_SIDE_CONNECTIONS = 1000;

/**
 * Limits of connections for each type of client, so that no type can use up the files of another or of the
 * database. etcd reserves the same number of files, but limits only its clients (LimitListener in its embed
 * package).
 */
export interface ConnectionBudget {
  readonly client: ConnectionLimit;
  readonly peer: ConnectionLimit;
  readonly metrics: ConnectionLimit;
}

/**
 * Divides the files that the process may open.
 * @throws StartError if there are too few
 */
export function connectionBudget(maxOpenFiles: number): ConnectionBudget {
  if (maxOpenFiles <= RESERVED_FILES) throw tooFew(maxOpenFiles);
  const available = maxOpenFiles - RESERVED_FILES;
  const side = Math.min(MAX_SIDE_CONNECTIONS, Math.ceil(available * SIDE_SHARE));
  // A follower opens these connections to forward lease requests, and a leader accepts them. `RESERVED_FILES`
  // already covers their minimum number.
  const forwarding = forwardingConnections(maxOpenFiles) - forwardingConnections(0);
  return {
    // Clients may wait for an event for days, so their connections stay, however silent they are.
    client: new ConnectionLimit(Math.max(1, available - 2 * side - forwarding)),
    peer: new ConnectionLimit(side + forwarding, { replacesSilent: true }),
    metrics: new ConnectionLimit(side, { replacesSilent: true }),
  };
}

/** With etcd's text. */
function tooFew(limit: number): StartError {
  const message = 'file descriptor limit of etcd process is too low; please set higher';
  const fields = { limit, 'recommended-limit': RESERVED_FILES };
  return new StartError(message, 1, { line: { level: 'fatal', message, fields } });
}
