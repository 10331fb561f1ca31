/**
 * Scenes with lasting faults by hand, as `node dist/test/sim/unwell/main.js` with:
 *
 *     --seed 1 --count 100       so many drawn scenes; without --seed, new ones
 *     --minutes 10               on and on
 *     --only 'wrong MTU'         only those whose description matches a regular expression
 *     --steady                   only faults that hold still
 *     --fixed --count 5          the fixed scenes, each with so many timings; --only matches their titles
 *     --seed 17 --verbose        one again, with what its members say
 */
import { parseArgs } from 'node:util';
import { FIXED_PLANS } from './fixed.js';
import { judge } from './judge.js';
import { describePlan, type Plan, planOf, steadyPlanOf } from './plan.js';
import { play } from './scene.js';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    count: { type: 'string' },
    minutes: { type: 'string' },
    only: { type: 'string', default: '' },
    fixed: { type: 'boolean', default: false },
    steady: { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
});

function plansOf(seed: number): [title: string, plan: Plan][] {
  if (values.fixed)
    return Object.entries(FIXED_PLANS).map(([title, plan]) => [title, { ...plan, seed }]);
  const plan = values.steady ? steadyPlanOf(seed) : planOf(seed);
  return [[describePlan(plan), plan]];
}

const first = Number(values.seed ?? Date.now() % 1_000_000_000);
const count = Number(values.count ?? (values.minutes === undefined ? 1 : Infinity));
const endMs = performance.now() + Number(values.minutes ?? Infinity) * 60_000;
const only = new RegExp(values.only);
let [played, failed] = [0, 0];
for (let seed = first; seed < first + count && performance.now() < endMs; seed++) {
  for (const [title, plan] of plansOf(seed).filter(([title]) => only.test(title))) {
    const complaints = await play(plan, values.verbose ? console.log : undefined).then(
      (observations) => judge(plan, observations),
      (error: unknown) => [String(error)],
    );
    played++;
    if (complaints.length > 0) failed++;
    console.log(`seed ${seed} ${complaints.length > 0 ? 'FAILED' : 'passed'}: ${title}`);
    for (const complaint of complaints) console.log(`    ${complaint}`);
  }
}
console.log(`${played} scenes from seed ${first} on, ${failed} failed`);
process.exit(failed === 0 && played > 0 ? 0 : 1);
