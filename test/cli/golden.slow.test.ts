/**
 * Replays what etcdctl 3.7.1 printed (test/data/golden/etcdctl-3.7.1.json) with our etcdctl, against
 * our own server or, with KVORUM_SERVER, against any `etcd` program.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { repositoryRoot } from '../support/repository.js';
import { replaySequence } from './golden-replay.js';
import { startAsRecorded } from './member.js';

const golden = JSON.parse(
  readFileSync(join(repositoryRoot, 'test/data/golden/etcdctl-3.7.1.json'), 'utf8'),
);

test('etcdctl prints what etcdctl 3.7.1 printed', { timeout: 120_000 }, async (t) => {
  const member = await startAsRecorded(t, '--initial-cluster-token=golden');
  const { compared, differences } = await replaySequence(golden, member.clientAddress);
  assert.deepEqual(differences, []);
  assert.equal(compared, 285);
});
