/**
 * Deployments by hand:
 *
 *     npm run sim:deployments                     every case, each once
 *     npm run sim:deployments -- --part 1/2       every other one, for one of two processes
 *     npm run sim:deployments -- --case 17        one again; --verbose: with what its members say
 *     npm run sim:deployments -- --only paused    those whose description matches a regular expression
 *     npm run sim:deployments -- --minutes 20     new seeds, each with several disasters in a row
 *     npm run sim:deployments -- --seed 17        one of those again
 *
 * With --random-clocks, the machines' dates are wrong by hours or years, and jump.
 */
import { parseArgs } from 'node:util';
import { silentLogger } from '../../../src/base/logger.js';
import { Dice } from '../../support/dice.js';
import { printer } from '../printer.js';
import { ALL_CASES, type Case, describeCase, drawCase } from './cases.js';
import { playCase } from './play.js';

const { values } = parseArgs({
  options: {
    part: { type: 'string', default: '1/1' },
    case: { type: 'string' },
    only: { type: 'string', default: '' },
    seed: { type: 'string' },
    minutes: { type: 'string' },
    'random-clocks': { type: 'boolean', default: false },
    verbose: { type: 'boolean', default: false },
  },
});

/** The number of a case is also its seed. */
function* chosen(): Generator<readonly [Case, number]> {
  if (values.seed !== undefined || values.minutes !== undefined) {
    const endMs = performance.now() + Number(values.minutes ?? 0) * 60_000;
    let seed = Number(values.seed ?? Date.now() % 1_000_000_000);
    do yield [drawCase(new Dice(seed)), seed++];
    while (performance.now() < endMs);
    return;
  }
  const [part = 1, parts = 1] = values.part.split('/').map(Number);
  const matching = [...ALL_CASES.entries()].filter(([number, each]) =>
    values.case === undefined
      ? new RegExp(values.only).test(describeCase(each))
      : number === Number(values.case),
  );
  for (const [at, [number, each]] of matching.entries())
    if (at % parts === part - 1) yield [each, number];
}

let [count, failures] = [0, 0];
for (const [played, seed] of chosen()) {
  const error = await playCase(played, seed, {
    loggerOf: values.verbose ? printer : () => silentLogger,
    hasRandomClocks: values['random-clocks'],
  });
  count++;
  if (error === undefined) continue;
  failures++;
  console.log(`FAILED ${error.message}\n`);
}
console.log(`${count} cases, ${failures} failed`);
process.exit(count > 0 && failures === 0 ? 0 : 1);
