import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { openMemberData } from '../../../src/start/open-member.js';
import { closeMember, memberDependencies, memberOptions } from '../../server/snapshots/support.js';
import { temporaryDirectory } from '../../support/directories.js';

const open = (dataDir: string) =>
  openMemberData(memberOptions(dataDir), memberDependencies()).then(closeMember);

test('a member does not start without data after an interrupted restore', async (context) => {
  const dataDir = join(temporaryDirectory(context), 'data');
  const prepare = () => open(dataDir);
  for (const left of [`${dataDir}.restoring`, join(dataDir, 'member.part')]) {
    mkdirSync(left, { recursive: true });
    await assert.rejects(prepare(), /was left by an interrupted restore: run the restore again/);
    rmSync(left, { recursive: true });
  }
  await prepare();
  // The member is there: what lies beside it is of another attempt.
  mkdirSync(`${dataDir}.restoring`);
  await prepare();
});

test('a member does not start on a standby, and names the command that promotes it', async (t) => {
  const dataDir = temporaryDirectory(t);
  for (const name of ['member.part', 'standby']) mkdirSync(join(dataDir, name));
  await assert.rejects(
    open(dataDir),
    /is a standby that has not been promoted: run "kvorum backup promote" first; .*: kvorum backup promote URL '?--data-dir=/,
  );
});
