import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LogFields } from '../../src/base/logger.js';
import { SimCluster } from './sim-cluster.js';
import { start } from './steps.js';

test('the log explains the start plan, and names the force token', async () => {
  const cluster = new SimCluster({ names: ['a'] });
  const lines = new Map<string, LogFields | undefined>();
  cluster.onLine = (_, message, fields) => lines.set(message, fields);
  await start(cluster, cluster.a);
  const { plan, action } = lines.get('start plan') ?? {};
  assert.deepEqual([plan, action], ['found', 'it creates a new cluster']);
  cluster.a.kill();
  await start(cluster, cluster.a);
  const { 'force-token': token } = lines.get('restarting local member') ?? {};
  assert.match(String(token), /^a@\d+\.\d+/);
});
