import { API_SERVER_ROWS } from './api-server.js';
import { CLUSTER_ROWS } from './cluster.js';
import { COMPACTION_ROWS } from './compaction.js';
import { EVENT_LOOP_ROWS } from './event-loop.js';
import { IDLE_ROWS } from './idle.js';
import { LARGE_CLUSTER_ROWS } from './large-cluster.js';
import { LARGE_STORE_ROWS } from './large-store.js';
import { LEASE_ROWS } from './lease.js';
import { LIST_ROWS } from './list.js';
import { LONG_LIFE_ROWS } from './long-life.js';
import { PODS_ROWS } from './pods.js';
import { PUT_ROWS } from './put.js';
import { RANGE_ROWS } from './range.js';
import { REPLAY_ROWS } from './replay.js';
import type { Row } from './row.js';
import { SMALL_CLUSTER_ROWS } from './small-cluster.js';
import { START_ROWS } from './start.js';
import { TLS_ROWS } from './tls.js';
import { TXN_ROWS } from './txn.js';
import { UPKEEP_ROWS } from './upkeep.js';
import { USAGE_ROWS } from './usage.js';
import { USER_ROWS } from './users.js';
import { WATCH_ROWS } from './watch.js';
import { WATCHER_ROWS } from './watchers.js';

/** Every row of the table, in its order. */
export const ROWS: readonly Row[] = [
  ...RANGE_ROWS,
  ...PUT_ROWS,
  ...TXN_ROWS,
  ...TLS_ROWS,
  ...USER_ROWS,
  ...WATCH_ROWS,
  ...WATCHER_ROWS,
  ...LEASE_ROWS,
  ...LIST_ROWS,
  ...LARGE_STORE_ROWS,
  ...COMPACTION_ROWS,
  ...UPKEEP_ROWS,
  ...USAGE_ROWS,
  ...PODS_ROWS,
  ...REPLAY_ROWS,
  ...API_SERVER_ROWS,
  ...SMALL_CLUSTER_ROWS,
  ...LARGE_CLUSTER_ROWS,
  ...LONG_LIFE_ROWS,
  ...EVENT_LOOP_ROWS,
  ...START_ROWS,
  ...IDLE_ROWS,
  ...CLUSTER_ROWS,
];
