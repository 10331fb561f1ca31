import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkHistory } from './history-check.js';
import type { KnownLease, Operation } from './operations.js';
import { Revisions } from './revisions.js';

test('an unanswered delete is not taken for an earlier end of a lease', () => {
  const revisions = new Revisions();
  const operations: Operation[] = [];
  const send = (value: string | undefined, lease: bigint, calledAtMs: number, revision = 0) => {
    const writes = [{ key: 'k', value, lease }];
    const request = { compares: [], writes, reads: [], isSerializable: false };
    const answer = value
      ? { revision, succeeded: true, deletedKeys: 0, read: new Map() }
      : undefined;
    const returnedAtMs = answer ? calledAtMs + 1 : Infinity;
    operations.push({ client: 'c', life: 'm', request, calledAtMs, returnedAtMs, answer });
    if (value === undefined) return;
    // Each put is followed by a revision that deletes it.
    const kv = { key: Buffer.from('k'), value: Buffer.from(value), lease, version: 1 };
    const at = (modRevision: number) => ({ ...kv, createRevision: revision, modRevision });
    revisions.append(
      ([0, 1] as const).map((type) => ({ type, kv: at(revision + type), prevKv: undefined })),
    );
  };
  send('leased', 7n, 10, 2);
  send('plain', 0n, 20, 4);
  send(undefined, 0n, 30);
  const lease: KnownLease = { id: 7n, ttlSeconds: 0, startedAtMs: 0, state: 'granted' };
  checkHistory(revisions, operations, { leases: new Map([[7n, lease]]) });
  assert.equal(lease.endRevision, 3);
});
