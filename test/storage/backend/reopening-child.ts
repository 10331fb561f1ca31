/** Applies entries to the store in `argv[2]`, whose LevelDBs are opened again all the time; tells which are flushed. */

import { silentLogger } from '../../../src/base/logger.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { useLimits } from '../../support/limits.js';
import { applyEntry, hurriedClock } from './entries.js';

useLimits({ 'level-database.DEFAULT_MANIFEST_GROWTH_BYTES': 1 });
const backend = await Backend.open(
  { path: process.argv[2] as string, batchIntervalMs: 1 },
  { clock: hurriedClock, logger: silentLogger },
);
for (;;) {
  applyEntry(backend, backend.consistentIndex + 1);
  await (await backend.freeze()).close();
  process.stdout.write(`${backend.consistentIndex}\n`);
}
