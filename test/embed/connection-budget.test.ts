import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forwardingConnections } from '../../src/base/process-limits.js';
import {
  connectionBudget,
  MAX_SIDE_CONNECTIONS,
  RESERVED_FILES,
} from '../../src/embed/connection-budget.js';

test('a leader takes the connections of a follower that forwards single lease requests', () => {
  const { peer } = connectionBudget(65_536);
  const forwarded = forwardingConnections(65_536) - forwardingConnections(0);
  assert.ok(forwarded > 0);
  assert.equal(peer.maxConnections, MAX_SIDE_CONNECTIONS + forwarded);
});

test('connections leave the reserved files', () => {
  for (const files of [400, 1024, 65_536, 1_048_576]) {
    const { client, peer, metrics } = connectionBudget(files);
    const connections = client.maxConnections + peer.maxConnections + metrics.maxConnections;
    assert.equal(files - connections, RESERVED_FILES);
  }
});
