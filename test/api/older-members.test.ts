import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkForOlderMembers } from '../../src/api/kv/older-members.js';
import { EtcdError } from '../../src/base/errors.js';
import { TxnRequest } from '../../src/proto/generated/etcdserverpb.js';
import type { KvorumServer } from '../../src/server/index.js';

type Permission = 'granted' | 'denied' | 'granted elsewhere';

/** Checks a transaction that reads at `revision`, in a store that has the revisions 5 to 10. */
async function outcome(version: string | undefined, permission: Permission, revision = 0) {
  let isPermitted = permission === 'granted';
  const server = {
    cluster: { version },
    store: { revision: 10, compactedRevision: 5 },
    auth: { isEnabled: true },
    callers: { of: () => ({}) },
    access: {
      checkTxn() {
        if (!isPermitted) throw new EtcdError('PermissionDenied');
      },
    },
    linearizableRead(done: (error: null) => void) {
      isPermitted = permission !== 'denied';
      done(null);
    },
  } as unknown as KvorumServer;
  const key = Buffer.from('k');
  const success = [{ requestPut: { key } }, { requestRange: { key, revision } }];
  const request = TxnRequest.decode(TxnRequest.encode({ success }));
  const checked = checkForOlderMembers(server, request, { metadata: () => undefined });
  if (checked === undefined) return 'proposed at once';
  return checked.then(
    () => 'proposed',
    (error: EtcdError) => error.error,
  );
}

test('with older members, a transaction without permission is not proposed', async () => {
  assert.equal(await outcome('3.6.0', 'denied'), 'PermissionDenied');
  assert.equal(await outcome(undefined, 'denied'), 'PermissionDenied');
  assert.equal(await outcome('3.6.0', 'granted'), 'proposed at once');
  assert.equal(await outcome('3.6.0', 'granted elsewhere'), 'proposed');
  assert.equal(await outcome('3.7.0', 'denied'), 'proposed at once');
});

test('nor is one that reads a revision which the store does not have', async () => {
  assert.equal(await outcome('3.4.0', 'granted', 4), 'Compacted');
  assert.equal(await outcome('3.4.0', 'granted', 5), 'proposed');
  assert.equal(await outcome('3.4.0', 'granted', 11), 'FutureRev');
  assert.equal(await outcome('3.7.0', 'granted', 11), 'proposed at once');
});
