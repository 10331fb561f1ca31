/**
 * Power failures on real file systems. docs/testing.md lists what it needs, and run.sh starts it.
 *
 *   npm run suite power
 *   npm run suite power -- --file-system xfs --members 3 --only etcd --rounds 5 --seed 7
 *
 * Each member has a disk with a volatile write cache (cached-disk.c). A failure takes what the kernel holds, and a
 * random part of that cache. The run fails if a phase of phases.ts is never hit, if no cached sector is lost, or if a
 * member replaces its store. trial.ts has the steps.
 *
 * `--only` takes a name from scenarios.ts. A seed repeats the choices, but not the timing.
 */
import '../../support/clear-variables.js';
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { removeDirectory } from '../../support/directories.js';
import type { FileSystem } from '../../support/loop-disk.js';
import { seed } from '../../support/seed.js';
import { LostWritesError } from '../../support/workload/checker.js';
import { CONTROL, FAULTS, SCENARIOS, type Scenario } from './scenarios.js';
import { Tally } from './tally.js';
import { Trial, type TrialOptions } from './trial.js';

// A wrong flag needs no stack trace.
process.setUncaughtExceptionCaptureCallback((error) => {
  const { message } = error as Error;
  console.error(`${message}\nThe first lines of test/suites/power/main.ts list the flags.`);
  process.exit(2);
});
const { values: options } = parseArgs({
  options: {
    'file-system': { type: 'string' },
    members: { type: 'string' },
    only: { type: 'string' },
    rounds: { type: 'string', default: '1' },
    seed: { type: 'string', default: String(seed) },
  },
});
const rounds = Number(options.rounds);
assert.ok(Number.isInteger(rounds) && rounds > 0, '--rounds must be a positive integer');
const fileSystems = chosen<FileSystem>('file-system', ['ext4', 'xfs']);
const names = chosen('only', [...new Set([...SCENARIOS, CONTROL].map(({ name }) => name))]);
const isChosen = (scenario: Scenario, size: number): boolean =>
  names.includes(scenario.name) && scenario.sizes.includes(size);
const sizes = chosen('members', [1, 3]).filter((size) =>
  [...SCENARIOS, CONTROL].some((scenario) => isChosen(scenario, size)),
);
assert.ok(sizes.length > 0, `${options.only} does not run with ${options.members} members`);
process.setUncaughtExceptionCaptureCallback(null);

// Not in /tmp, which may be in memory: there a sync would end too soon for a failure to fall into it.
const root = realpathSync(mkdtempSync(join(process.env.TMPDIR ?? '/var/tmp', 'kvorum-power-')));
let current: string | undefined;
// The kernel ends members and mounts with this process (see run.sh), so only the images are left to delete.
process.on('exit', () => {
  if (current === undefined) return removeDirectory(root);
  for (const name of readdirSync(current)) if (name.endsWith('.img')) rmSync(join(current, name));
  console.error(`stopped with --seed ${options.seed}; the members' logs are in ${current}`);
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

console.log(`again with --seed ${options.seed}`);
for (const fileSystem of fileSystems) {
  for (const size of sizes) {
    console.log(`${fileSystem}, ${size === 1 ? 'one member' : `${size} members`}`);
    const scenarios = SCENARIOS.filter((scenario) => isChosen(scenario, size));
    for (const title of new Set(scenarios.map(titleOf))) {
      const group = scenarios.filter((scenario) => titleOf(scenario) === title);
      await runScenarios(title, group, fileSystem, size);
    }
    if (isChosen(CONTROL, size)) await runControl(fileSystem, size);
  }
}
console.log('passed');

/** All choices, or the one that a flag names. */
function chosen<T>(flag: keyof typeof options, choices: readonly T[]): T[] {
  const given = options[flag];
  const matching = choices.filter((choice) => given === undefined || given === String(choice));
  assert.ok(matching.length > 0, `--${flag} must be one of ${choices.join(', ')}`);
  return matching;
}

/** Scenarios with one title share a tally. */
function titleOf({ name, conditions }: Scenario): string {
  return conditions ? name : 'usual';
}

async function runScenarios(
  title: string,
  scenarios: readonly Scenario[],
  fileSystem: FileSystem,
  size: number,
): Promise<void> {
  const tally = new Tally();
  for (let round = 0; round < rounds; round++) {
    for (const scenario of scenarios) {
      const seed = [options.seed, fileSystem, size, round, SCENARIOS.indexOf(scenario)].join();
      await run(scenario, { fileSystem, size, seed }, tally);
    }
  }
  console.log(`  ${title}: ${tally.lines().join('\n    ')}`);
  tally.assertComplete();
}

async function runControl(fileSystem: FileSystem, size: number): Promise<void> {
  const trialOptions = { fileSystem, size, seed: [options.seed, fileSystem, size].join() };
  await run(CONTROL, trialOptions, new Tally());
  console.log('  control without a fault: lost nothing');
  for (const { name, fileSystems, conditions } of FAULTS) {
    if (!fileSystems.includes(fileSystem)) continue;
    try {
      await run(CONTROL, { ...trialOptions, ...conditions }, new Tally());
      assert.fail(`the control with ${name} has lost nothing, so this run proves nothing`);
    } catch (error) {
      if (!(error instanceof LostWritesError)) throw error;
      current = undefined;
      console.log(`  control with ${name}: ${error.message}`);
    }
  }
}

async function run(
  scenario: Scenario,
  trialOptions: Omit<TrialOptions, 'directory'>,
  tally: Tally,
): Promise<void> {
  current = mkdtempSync(join(root, `${scenario.name}-`));
  const trial = await Trial.create(
    { ...scenario.conditions, ...trialOptions, directory: current },
    tally,
  );
  try {
    await scenario.begin?.(trial);
    for (const phase of scenario.phases) await trial.failDuring(phase);
    await trial.finish();
  } finally {
    await trial.remove();
  }
  current = undefined;
}
