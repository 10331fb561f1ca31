import assert from 'node:assert/strict';
import test from 'node:test';
import { live, MemoryStorage, SavedMember, SharedLog } from './saved-member.js';

test('the backup is behind from the moment of a write', async () => {
  const log = new SharedLog('a');
  log.write();
  const member = new SavedMember(new MemoryStorage(), log);
  await live([member], 10_000);
  assert.equal(member.backup.behindMs, 0);
  log.write();
  assert.notEqual(member.backup.behindMs, 0);
});
