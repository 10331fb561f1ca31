import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawScene } from '../../bench/scenes/draw.js';
import { type Outcome, shortfalls } from '../../bench/scenes/verdict.js';

const scenes = Array.from({ length: 29 }, (_, position) => drawScene(position + 1));

test('a seed draws the same scene each time, with faults at a minority', () => {
  for (const scene of scenes) {
    assert.deepEqual(drawScene(Number(scene.name)), scene);
    const sick = new Set([...scene.faults, scene.lag].flatMap((each) => each?.member ?? []));
    assert.ok(sick.size > 0 && sick.size < scene.size / 2, scene.name);
  }
});

test('the default scenes have each fault, with three members and with five', () => {
  const found = scenes.flatMap(({ size, faults, lag }) => [
    ...faults.map(({ kind }) => `${size} ${kind}`),
    ...(lag?.movesAtMs.map(() => `${size} move`) ?? []),
  ]);
  assert.equal(new Set(found).size, 10);
});

test('a scene fails for more failed calls, more lost leases, or twice the time', () => {
  const etcd: Outcome = {
    calls: 100,
    failures: [0, 2, 0],
    lostLeases: 1,
    hasAbandonedExpired: true,
    newTerms: 0,
    snapshotMs: 10_000,
    recoveryMs: 200,
  };
  const verdicts = [
    { failures: [1, 0, 1], snapshotMs: 19_000, recoveryMs: 1900 },
    { failures: [1, 2, 0], lostLeases: 2 },
    { snapshotMs: undefined, recoveryMs: 2000 },
  ].map((ours) => shortfalls({ ...etcd, ...ours }, etcd));
  assert.deepEqual(verdicts, [
    [],
    ['more failed calls', 'more lost leases'],
    ['twice as long for the snapshot', 'twice as long after the faults'],
  ]);
});
