/**
 * Simulations by hand:
 *
 *     npm run sim -- --minutes 60                 new seeds, on and on
 *     npm run sim -- --count 1000 --every 2       so many, every other one
 *     npm run sim -- --minutes 60 --small         only the seeds that make limits small
 *     npm run sim -- --minutes 60 --witness       only two members with a witness
 *     npm run sim -- --minutes 60 --disasters     only runs with disasters; --features: the same clusters without
 *     npm run sim -- --count 400 --themes         each theme in turn, and an ordinary run between two
 *     npm run sim -- --count 400 --never-run ^mvcc  lists the functions of those files that have not run
 *     npm run sim -- --count 400 --until-all-run  ends when all that never-run.ts requires have run, or fails
 *     npm run sim -- --seed 17                    one again, reduced to what it takes if it fails
 *     npm run sim -- --seed 17 --verbose          and what its members say
 *     npm run sim -- --seed 17 --keep NAME        stores its scenario for the tests
 *     npm run sim -- --scenario NAME              plays a stored one
 */
// biome-ignore assist/source/organizeImports: it counts only what runs after it is loaded.
import { neverRun } from './never-run.js';
import { parseArgs } from 'node:util';
import { silentLogger } from '../../src/base/logger.js';
import { PLAN_KINDS } from '../../src/start/plan.js';
import { FAULT_NAMES } from './faults.js';
import { keep, readKept } from './kept.js';
import { printer } from './printer.js';
import { COMMANDS } from './recovery/coverage.js';
import { type Outcome, reduce, simulate } from './run.js';
import { scenarioOf } from './scenario.js';
import { Situations } from './situations.js';
import { SMALL_THEMES, THEMES } from './themes.js';

const SEEDS_PER_LOOK = 10;
const ALL_THEMES = [...THEMES, ...SMALL_THEMES];

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    keep: { type: 'string' },
    scenario: { type: 'string' },
    count: { type: 'string' },
    every: { type: 'string', default: '1' },
    minutes: { type: 'string' },
    without: { type: 'string', default: '' },
    witness: { type: 'boolean', default: false },
    disasters: { type: 'boolean', default: false },
    features: { type: 'boolean', default: false },
    numbered: { type: 'boolean', default: false },
    small: { type: 'boolean', default: false },
    moves: { type: 'boolean', default: false },
    themes: { type: 'boolean', default: false },
    'never-run': { type: 'string' },
    'until-all-run': { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
});

function print(seed: number, { simulation, transcript, error }: Outcome): void {
  const { scheduler, clients } = simulation;
  console.log(
    `seed ${seed} ${error === undefined ? 'passed' : 'FAILED'} after ${scheduler.nowMs.toFixed(0)} ms, ` +
      `${scheduler.happenings} happenings, ${clients.load.operations.length} operations, ${clients.revisions.last} revisions`,
  );
  if (error === undefined) return;
  const { members, features = [], witness, readers, limits = {} } = simulation.scenario;
  console.log(
    [`${members} members`, ...features, ...(witness ? ['witness'] : []), ...readers].join(', '),
  );
  for (const [name, value] of Object.entries(limits)) console.log(`${name} = ${value}`);
  console.log(transcript.join('\n'));
  console.log(error);
}

const kept = values.scenario === undefined ? undefined : readKept(values.scenario);
const first = Number(values.seed ?? kept?.seed ?? Date.now() % 1_000_000_000);
const every = Number(values.every);
const most = Number(values.count ?? (values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY));
const endMs = performance.now() + Number(values.minutes ?? 1e9) * 60_000;
const without = new Set(values.without.split(',').filter(Boolean));
const loggerOf = values.verbose ? printer : () => silentLogger;
const bias = {
  ...(values.witness && { members: 2 }),
  ...(values.numbered && { firstMembers: 3 }),
  ...(values.moves && { moves: true }),
  ...((values.disasters || values.moves || values.features || values.numbered) && {
    hasDisasters: values.disasters,
  }),
};
if (values.keep !== undefined && most !== 1) throw new Error('--keep takes one seed');
await neverRun?.loadRequired();
const situations = new Situations();
let failures = 0;
let lives = 0;
let skipped = 0;
for (; lives < most && performance.now() < endMs; lives++) {
  if (
    values['until-all-run'] &&
    lives % SEEDS_PER_LOOK === 0 &&
    neverRun?.complaints().length === 0
  )
    break;
  const seed = first + lives * every;
  const theme = values.themes && seed % 2 === 1 && ALL_THEMES[(seed >> 1) % ALL_THEMES.length];
  const plan = { ...kept, seed, bias: { ...theme, ...bias }, without, loggerOf };
  if (values.small && Object.keys(scenarioOf(plan.seed, bias).limits ?? {}).length === 0) {
    skipped++;
    continue;
  }
  const outcome = await simulate(plan);
  situations.add(outcome.simulation.situations);
  if (outcome.error !== undefined) failures++;
  const isReduced = outcome.error !== undefined && !values.verbose;
  if (isReduced) console.log(`seed ${seed} has failed. Reducing it may take long.`);
  const shortest = isReduced ? await reduce(plan, outcome) : outcome;
  if (most === 1 || isReduced) print(plan.seed, shortest);
  if (values.keep !== undefined) keep(values.keep, plan.seed, shortest);
}
if (most > 1) {
  for (const [name, times] of situations.counts) console.log(`${times}`.padStart(8), name);
  console.log(situations.coverage.report([...PLAN_KINDS, ...COMMANDS], FAULT_NAMES).join('\n'));
  const step = every === 1 ? '' : `, every ${every}.`;
  console.log(`${lives - skipped} seeds from ${first} on${step}, ${failures} failed`);
}
if (values['never-run'] !== undefined) {
  const files = new RegExp(values['never-run']);
  for (const name of neverRun?.functions() ?? []) if (files.test(name)) console.log(name);
}
const complaints = values['until-all-run'] ? (neverRun?.complaints() ?? []) : [];
for (const complaint of complaints) console.log(complaint);
process.exit(failures + complaints.length === 0 ? 0 : 1);
