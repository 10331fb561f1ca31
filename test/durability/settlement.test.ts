import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Change, History } from './support/history.js';
import type { Part, WriteOperation } from './support/operations.js';
import { Settlement } from './support/settlement.js';

test('an unanswered delete is not taken for an earlier end of a lease that the watch has seen late', (context) => {
  const stored = (token: string, revision: number, lease: bigint) => ({
    key: 'k',
    token,
    valueSizeBytes: 1,
    version: 1,
    lease,
    createRevision: revision,
    modRevision: revision,
  });
  const changes = [stored('leased', 2, 7n), stored('plain', 4, 0n)].flatMap((each): Change[] => [
    { key: 'k', stored: each, previous: undefined },
    { key: 'k', stored: undefined, previous: each },
  ]);
  const history = new History();
  context.mock.getter(history, 'last', () => 5);
  history.get = (revision) => ({
    revision,
    changes: changes.slice(revision - 2, revision - 1),
    seenAtMs: 100,
  });
  const settlement = new Settlement(history);
  const send = (token: string, part: Part, sentAtMs: number, revision: number): WriteOperation => {
    const operation: WriteOperation = {
      token,
      valueSizeBytes: 1,
      parts: [part],
      revision,
      deletedKeys: 0,
      sentAtMs,
      answeredAtMs: sentAtMs + 1,
      outcome: revision ? 'acknowledged' : 'unknown',
    };
    settlement.add(operation);
    return operation;
  };
  settlement.addLease({
    id: 7n,
    ttlSeconds: 60,
    outcome: 'acknowledged',
    startedAtMs: 0,
    endRevision: 0,
    isRevokeRequested: true,
    isRevokeAcknowledged: true,
  });
  send('leased', { kind: 'put', key: 'k', lease: 7n }, 10, 2);
  send('plain', { kind: 'put', key: 'k', lease: 0n }, 20, 4);
  const deletion = send('unanswered', { kind: 'delete', key: 'k', end: '' }, 30, 0);
  settlement.settle();
  assert.deepEqual([settlement.leases.get(7n)?.endRevision, deletion.revision], [3, 5]);
});
