/** Who leads and who serves under faults that last. `unwell/judge.ts` has the rules, and `unwell/main.ts` runs more seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sized } from '../support/size.js';
import { SCENE_BUGS } from './planted/unwell.js';
import { FIXED_PLANS } from './unwell/fixed.js';
import { judge } from './unwell/judge.js';
import { describePlan, type Plan, planOf, steadyPlanOf } from './unwell/plan.js';
import { play, Scene } from './unwell/scene.js';

const STEADY_SEEDS = sized({ quick: 9, full: 90, long: 3000 });
const SEEDS = sized({ quick: 6, full: 90, long: 3000 });

async function assertPasses(plan: Plan): Promise<void> {
  assert.deepEqual(judge(plan, await play(plan)), []);
}

for (const [title, plan] of Object.entries(FIXED_PLANS)) test(title, () => assertPasses(plan));

for (let seed = 1; seed <= STEADY_SEEDS; seed++) {
  const plan = steadyPlanOf(seed);
  test(`the rules hold for steady seed ${seed}: ${describePlan(plan)}`, () => assertPasses(plan));
}

for (let seed = 1; seed <= SEEDS; seed++) {
  const plan = planOf(seed);
  test(`the rules hold for seed ${seed}: ${describePlan(plan)}`, () => assertPasses(plan));
}

for (const [name, { plant, scene, complaint }] of Object.entries(SCENE_BUGS)) {
  test(`the judge finds that ${name}`, async (context) => {
    context.after(plant());
    const plan = FIXED_PLANS[scene];
    assert.match(judge(plan, await play(plan)).join('\n'), complaint);
  });
}

for (const [healthy, slow] of [
  [1, 2],
  [2, 1],
] as const) {
  test(`a leader that stops hands over to ${healthy}, not to ${slow} with its slow disk`, async () => {
    const scene = await Scene.start({
      seed: 1,
      size: 3,
      troubles: [],
      loadAt: 'all',
      durationMs: 0,
    });
    const { cluster } = scene;
    // In a rolling restart, the slow member has been connected for longest.
    await cluster.settle(scene.machine(healthy).handOverAndStop());
    await cluster.run(500);
    scene.machine(healthy).start();
    await cluster.untilWhole();
    await cluster.run(1000);
    scene.strike({ kind: 'disks', members: [slow], flushMs: 1500 });
    await scene.load(4000, [healthy]);
    assert.equal(scene.leader, 0);

    await cluster.settle(scene.machine(0).handOverAndStop());
    const stoppedMs = scene.nowMs;
    await scene.load(20_000, [healthy]);
    await scene.untilCallsEnd();
    const leaders = scene.looks.filter(({ atMs }) => atMs > stoppedMs).map(({ leader }) => leader);
    assert.deepEqual([...new Set(leaders)], [healthy]);
    assert.equal(scene.calls.filter(({ kind, isOk }) => kind === 'read' && !isOk).length, 0);
  });
}
