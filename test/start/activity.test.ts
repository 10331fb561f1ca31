import assert from 'node:assert/strict';
import test from 'node:test';
import { activityOf } from '../../src/start/activity.js';

test('a starting member shows strangers only a reason that is marked as public', () => {
  const plan = {
    kind: 'wait',
    reason: '/var/lib/etcd is damaged',
    remedies: [],
    isAlarming: true,
  } as const;
  assert.match(
    activityOf(plan, { peers: [] }, true).text,
    /^it cannot go on yet; its log says why$/,
  );
  const waits = { ...plan, reason: 'm2 does not answer', isPublic: true };
  assert.equal(activityOf(waits, { peers: [] }, false).text, 'm2 does not answer');
});
