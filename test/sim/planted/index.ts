/** Bugs that are put in on purpose, to see that simulations find them. */
import { APPLY_BUGS } from './apply.js';
import { KNOWN_BUGS } from './known.js';
import { KV_BUGS } from './kv.js';
import { LEASE_BUGS } from './leases.js';
import type { PlantedBug } from './plant.js';
import { RAFT_BUGS } from './raft.js';
import { SERVICE_BUGS } from './service.js';
import { START_BUGS } from './starts.js';
import { STORAGE_BUGS } from './storage.js';
import { UNDO_BUGS } from './undo.js';
import { WATCH_BUGS } from './watches.js';
import { WITNESS_BUGS } from './witness.js';

export type { PlantedBug } from './plant.js';

export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  ...STORAGE_BUGS,
  ...RAFT_BUGS,
  ...LEASE_BUGS,
  ...WATCH_BUGS,
  ...WITNESS_BUGS,
  ...START_BUGS,
  ...KNOWN_BUGS,
  ...UNDO_BUGS,
  ...KV_BUGS,
  ...SERVICE_BUGS,
  ...APPLY_BUGS,
};
