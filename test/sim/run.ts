import { Dice } from '../support/dice.js';
import { brokenRelation, type Limits, useLimits } from '../support/limits.js';
import { strike } from './faults.js';
import { type Bias, type Scenario, type Step, scenarioOf } from './scenario.js';
import { Simulation, type SimulationOptions } from './simulation.js';

export interface Plan {
  readonly seed: number;
  readonly bias?: Bias;
  /** Takes the place of the scenario that seed and bias would choose. */
  readonly scenario?: Scenario;
  /**
   * What is left out, steps by their number, readers and small limits by their name: a failure is easier to
   * understand with less.
   */
  readonly without?: ReadonlySet<string>;
  readonly loggerOf: SimulationOptions['loggerOf'];
}

export interface Outcome {
  readonly simulation: Simulation;
  /** What happened, line by line. */
  readonly transcript: readonly string[];
  /** What could be left out. */
  readonly parts: readonly string[];
  readonly script: readonly Step[];
  readonly error: unknown;
}

/** Lets a cluster live through what a seed has in store for it, and checks everything. */
export async function simulate(plan: Plan): Promise<Outcome> {
  const { seed, bias, without, loggerOf } = plan;
  const whole = plan.scenario ?? scenarioOf(seed, bias);
  const readers = whole.readers.filter((name) => without?.has(name) !== true);
  const scenario = { ...whole, readers, limits: limitsWithout(whole.limits, without) };
  const restoreLimits = useLimits(scenario.limits);
  const simulation = new Simulation({ seed, scenario, loggerOf });
  const { transcript } = simulation;
  const parts: string[] = [...readers];
  const script: Step[] = [];
  const outcome = (error?: unknown): Outcome => ({ simulation, transcript, parts, script, error });
  try {
    // Only the operator of disasters copes with faults while the cluster grows.
    const mustGrow = simulation.has('grown') && !scenario.hasDisasters;
    if (new Dice(seed).chance(80) || mustGrow) await simulation.recover();
    for (const given of scenario.script ?? stepsOf(scenario)) {
      const { number } = given;
      // Each has its own chances, so that it stays what it is without the others.
      const own = new Dice(seed * 101 + number);
      if (without?.has(String(number))) continue;
      parts.push(String(number));
      const { fault, machine, struck } = strike(simulation, own, given, `${number}. `);
      const drawnMs = own.exponential(scenario.stepMs);
      const durationMs = given.durationMs ?? drawnMs;
      script.push({ number, fault, machine, durationMs });
      await simulation.run(durationMs, struck);
    }
    simulation.note('everything works again');
    await simulation.recover();
    simulation.note(simulation.describe());
    await simulation.finish();
    return outcome();
  } catch (error) {
    simulation.note(simulation.describe());
    return outcome(error ?? new Error('failed with nothing'));
  } finally {
    restoreLimits();
  }
}

/** What is known of a step before it is played. */
type PlannedStep = Pick<Step, 'number'> & Partial<Step>;

function stepsOf({ steps, extraStep }: Scenario): PlannedStep[] {
  const drawn: PlannedStep[] = Array.from({ length: steps }, (_, number) => ({ number }));
  if (extraStep === undefined) return drawn;
  const { position, ...step } = extraStep;
  return drawn.toSpliced(position, 0, { number: steps, ...step });
}

function limitsWithout(limits: Limits = {}, without?: ReadonlySet<string>): Limits {
  return Object.fromEntries(Object.entries(limits).filter(([name]) => without?.has(name) !== true));
}

/** Leaves out one thing after the other as long as it still fails. */
export async function reduce(plan: Plan, first: Outcome): Promise<Outcome> {
  let shortest = first;
  let without = new Set(plan.without);
  const { limits = {} } = first.simulation.scenario;
  const failsWithout = async (parts: readonly string[]): Promise<boolean> => {
    const more = new Set([...without, ...parts]);
    if (brokenRelation(limitsWithout(limits, more)) !== undefined) return false;
    const shorter = await simulate({ ...plan, without: more });
    if (shorter.error === undefined) return false;
    without = more;
    shortest = shorter;
    return true;
  };
  // Few of the many limits matter, so they go by halves.
  const leaveOut = async (names: readonly string[]): Promise<void> => {
    if (names.length === 0 || (await failsWithout(names)) || names.length === 1) return;
    await leaveOut(names.slice(0, names.length >> 1));
    await leaveOut(names.slice(names.length >> 1));
  };
  for (const part of first.parts) await failsWithout([part]);
  await leaveOut(Object.keys(limits));
  // A relation may have held on to some.
  await leaveOut(Object.keys(shortest.simulation.scenario.limits ?? {}));
  return shortest;
}
