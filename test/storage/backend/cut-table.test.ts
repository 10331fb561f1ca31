import assert from 'node:assert/strict';
import { cpSync, readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { encodeNumber } from '../../../src/storage/backend/numbers.js';
import { temporaryDirectory } from '../../support/directories.js';

const open = (path: string) => Backend.open({ path }, { clock: systemClock, logger: silentLogger });

test('a start that finds a cut table tells whether that may have ended the last run', async (t) => {
  const directory = temporaryDirectory(t);
  const [closed, ended] = [join(directory, 'closed'), join(directory, 'ended')];
  const backend = await open(closed);
  backend.put('key', encodeNumber(1), Buffer.from('\nrecord'));
  backend.closeEntry(1, 1);
  await backend.defragment();
  // On Windows, a LOCK that is held cannot be read.
  cpSync(closed, ended, { recursive: true, filter: (path) => !path.endsWith('LOCK') });
  await backend.close();
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (name.endsWith('.ldb')) truncateSync(join(directory, name), 10);
  }
  await assert.rejects(open(closed), /it has 10 of \d+ bytes(?!.*SIGBUS)/);
  await assert.rejects(open(ended), /it has 10 of \d+ bytes.*the last run ended.*if it got SIGBUS/);
});
