import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { encodeMetadata } from '../../../src/server/replication/log-metadata.js';
import { openMemberData } from '../../../src/start/open-member.js';
import { createWal, nodeDisk } from '../../../src/storage/wal/index.js';
import { makeTemporaryDirectory, removeDirectory } from '../../support/directories.js';
import { closeMember, memberDependencies, memberOptions } from '../snapshots/support.js';

test('an initial member that comes late, votes and ends before it hears of any entry keeps its vote', async (context) => {
  const dir = makeTemporaryDirectory();
  context.after(() => removeDirectory(dir));
  const dependencies = memberDependencies();
  const founded = await openMemberData(memberOptions(join(dir, 'founded')), dependencies);
  const { memberId, clusterId } = founded.log;
  await closeMember(founded);

  const dataDir = join(dir, 'late');
  const directory = join(dataDir, 'member', 'wal');
  const metadata = encodeMetadata(memberId, clusterId);
  const wal = await createWal({ directory }, { disk: nodeDisk, ...dependencies }, metadata);
  const voted = { term: 5, vote: 7n, commit: 0 };
  wal.append(voted, [], () => {});
  await wal.close();

  const { log, ...rest } = await openMemberData(memberOptions(dataDir), dependencies);
  assert.deepEqual(log.storage.initialState().hardState, voted);
  assert.deepEqual(log.bootstrapPeers, []);
  await closeMember({ log, ...rest });
});
