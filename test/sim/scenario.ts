import { Dice } from '../support/dice.js';
import { drawLimits, type Limits } from '../support/limits.js';
import type { FaultName } from './faults.js';
import type { SimOptions } from './server-options.js';
import { AFTERSHOCKS, SMALL_THEMES, THEMES } from './themes.js';
import { RESTLESS_FAULT_NAMES, UNWELL_FAULT_NAMES } from './unwell/faults.js';

/** Who may use a cluster, beside those who write, and one who watches everything. */
export const READERS = [
  'second watcher',
  'watches of parts',
  'lists',
  'leases',
  'users',
  'reads of the past',
  'undo',
  'whole KV API',
  'lease holders',
  'whole Watch API',
  'quotas',
] as const;
export type Reader = (typeof READERS)[number];

/** How a cluster may be set up. A standby and an initial restore bring a backup with them. */
export const FEATURES = [
  'grown',
  'auto-replace',
  'initial restore',
  'backup',
  'standby',
  'memory quota',
] as const;
/** What a cluster may begin with. These have dice of their own. */
const FIRST_FILES = ['root password', 'snapshot file'] as const;
export type Feature = (typeof FEATURES | typeof FIRST_FILES)[number];

/** Short durations are as likely as long ones: many things are over soon, and elections are quick. */
type Duration = readonly [shortestMs: number, longestMs: number];

/** A fault as it was played. */
export interface Step {
  /** Together with the seed, it decides the details of the fault. */
  readonly number: number;
  readonly fault: FaultName;
  /** A machine's name, or `leader`. */
  readonly machine: string;
  /** Until the next step. */
  readonly durationMs: number;
}

/** What a cluster is like, and what may happen to it. */
export interface Scenario {
  /** How many members it has. They found it together, unless it is `grown` from the first. */
  readonly members: number;
  /** So many things go wrong, one after the other. */
  readonly steps: number;
  /** These steps are played, and none are drawn. */
  readonly script?: readonly Step[];
  /** One more step, beside the drawn ones. So many of them come before it. */
  readonly extraStep?: Pick<Step, 'fault' | 'durationMs'> & { readonly position: number };
  /** From one to the next. */
  readonly stepMs: Duration;
  /** What is wrong stays so for so long. */
  readonly faultMs: Duration;
  /** How often each fault happens beside the others; without this, as usual. */
  readonly faults?: Readonly<Partial<Record<FaultName, number>>>;
  readonly writers: number;
  /** Each of those who write waits up to so long between two requests. */
  readonly longestPauseMs: number;
  /** How often they delete, beside a hundred other requests or so. */
  readonly deleteWeight: number;
  readonly readers: readonly Reader[];
  /** How many have leases, if there is anybody. */
  readonly leases: number;
  readonly longestTtlSeconds: number;
  /** How often it is the leader that is struck, beside its share: more depends on it. */
  readonly leaderPercent: number;
  /** A member takes so long to read its keys, at its start and when it is sent them all; without this, no time. */
  readonly loadMs?: number;
  /** The members have a witness. One that is `meddled` with may be emptied, or switched off. */
  readonly witness?: 'kept' | 'meddled';
  readonly features?: readonly Feature[];
  /** With `--cluster-size`, which changes: the length of `--initial-cluster`. It needs `features`. */
  readonly firstMembers?: number;
  /** All machines get new addresses now and then. It needs `features`. */
  readonly moves?: boolean;
  /** Disks are lost and damaged without regard to the quorum. It needs `features`, be they none. */
  readonly hasDisasters?: boolean;
  /** Options that are not left to chance. */
  readonly server?: Partial<SimOptions>;
  /** The knobs that are small. In a bias: those that are not left to chance. */
  readonly limits?: Limits;
}

/** What is to be so in every run: whoever looks for something finds it sooner. */
export type Bias = Partial<Scenario>;

const SMALL_LIMITS_PERCENT = 50;
/** How many of the knobs are small then. One small limit can keep a load away from the next. */
const SMALL_KNOBS_PERCENTS = [20, 50, 90];
const LONG_PERCENT = 5;
const THEME_PERCENT = 20;
const SMALL_THEME_PERCENT = 10 * SMALL_THEMES.length;
const PAIR_PERCENT = 5;
const FEATURES_PERCENT = 20;
const NUMBERED_PERCENT = 30;
const MOVES_PERCENT = 30;
const DISASTERS_PERCENT = 60;
/** Sometimes a member reads its keys for longer than an election takes: the others must not wait for it. */
const SLOW_LOAD_PERCENT = 15;
const SLOW_LOAD_MS = 1500;
/** These are there in fewer runs: they write all the time, and most of what goes wrong does so without them. */
const UNDO_PERCENT = 10;
const KV_PERCENT = 35;
const LEASE_HOLDERS_PERCENT = 30;
const WATCH_PERCENT = 30;
const QUOTAS_PERCENT = 15;
const UNWELL_PERCENT = 20;
/** Of the other runs. */
const RESTLESS_PERCENT = 12;
/** Streams time out after 5 s, and members leave service later still. */
const UNWELL_STEP_MS = [200, 15_000] as const;
/** Of the runs with small limits and the KV client, at least so many apply entries and stream ranges in several turns. */
const LARGE_ENTRIES_PERCENT = 60;
/** Of all its runs, at least so many have members that read from disk, and need a snapshot soon. */
const FORGETFUL_PERCENT = 40;
const FORGETFUL = { backendCacheBytes: 0, snapshotCount: 10, snapshotCatchupEntries: 1 };
/** These have dice of their own. */
const DRAWN_APART: ReadonlySet<Reader> = new Set([
  'undo',
  'whole KV API',
  'lease holders',
  'whole Watch API',
  'quotas',
]);
const SELDOM: ReadonlySet<Reader> = new Set(['users', 'reads of the past']);

/**
 * What a seed has in store. Most runs are short, with one fault or two: what goes wrong in a long one mostly goes
 * wrong in a short one too, and many of these pass in the same time.
 */
export function scenarioOf(seed: number, given: Bias = {}): Scenario {
  const drawn = withoutExtraStep(seed, given);
  // With dice of its own, so that all else stays as it was, and it meets every theme and feature.
  const dice = new Dice(`${seed} unwell`);
  const isFree = given.faults === undefined && given.steps === undefined;
  const isUnwell = dice.chance(UNWELL_PERCENT);
  // A bias is made to find one thing soon, so it gets no restless fault.
  const isRestless = !isUnwell && Object.keys(given).length === 0 && dice.chance(RESTLESS_PERCENT);
  if (!isFree || !(isUnwell || isRestless)) return drawn;
  const extraStep = {
    fault: dice.oneOf<FaultName>(isUnwell ? UNWELL_FAULT_NAMES : RESTLESS_FAULT_NAMES),
    durationMs: dice.exponential(UNWELL_STEP_MS),
    position: dice.below(drawn.steps + 1),
  };
  return { extraStep, ...drawn };
}

function withoutExtraStep(seed: number, given: Bias): Scenario {
  const bias = smallThemeOf(seed, given) ?? given;
  // A theme that is drawn loses its limits, since half of the seeds must keep production's.
  const drawn = { ...withoutUndo(seed, bias), limits: limitsOf(seed, bias) };
  if (bias.readers !== undefined) return drawn;
  const readers = [...drawn.readers];
  if (new Dice(seed ^ 0x0d0).chance(UNDO_PERCENT)) readers.push('undo');
  if (hasKvClient(seed)) readers.push('whole KV API');
  // A disaster may take their leases with it.
  if (!drawn.hasDisasters && new Dice(`${seed} lease holders`).chance(LEASE_HOLDERS_PERCENT))
    readers.push('lease holders');
  if (new Dice(`${seed} watch`).chance(WATCH_PERCENT)) readers.push('whole Watch API');
  if (new Dice(`${seed} quotas`).chance(QUOTAS_PERCENT)) readers.push('quotas');
  if (!hasKvClient(seed)) return { ...drawn, readers };
  // It brings faults of its own, which must not take the place of the others.
  const steps = bias.steps ?? drawn.steps + 1;
  const isForgetful = new Dice(`${seed} KV server`).chance(FORGETFUL_PERCENT);
  return {
    ...drawn,
    readers,
    steps,
    ...(isForgetful && { server: { ...FORGETFUL, ...drawn.server } }),
  };
}

const hasKvClient = (seed: number): boolean => new Dice(`${seed} KV`).chance(KV_PERCENT);

/** Only for seeds that make limits small anyway, and of which nothing else is asked. */
function smallThemeOf(seed: number, given: Bias): Bias | undefined {
  const dice = new Dice(`${seed} small theme`);
  const isFree = Object.keys(given).length === 0 && Object.keys(limitsOf(seed, {})).length > 0;
  return isFree && dice.chance(SMALL_THEME_PERCENT) ? dice.pick(SMALL_THEMES) : undefined;
}

function limitsOf(seed: number, { limits = {} }: Bias): Limits {
  const dice = new Dice(`${seed} limits`);
  if (!dice.chance(SMALL_LIMITS_PERCENT)) return limits;
  const percent = dice.oneOf(SMALL_KNOBS_PERCENTS);
  const hasLargeEntries = hasKvClient(seed) && dice.chance(LARGE_ENTRIES_PERCENT);
  const turns = hasLargeEntries && {
    'change.KEYS_PER_TURN': dice.oneOf([1, 1, 2]),
    'range-stream.CHUNK_BYTES': 100,
  };
  return drawLimits(seed, percent, { ...turns, ...limits });
}

function withoutUndo(seed: number, bias: Bias): Scenario {
  const dice = new Dice(seed ^ 0x5eed);
  const chosen = dice.chance(LONG_PERCENT) ? long(dice) : short(dice);
  const theme = dice.chance(THEME_PERCENT) ? dice.pick(THEMES) : undefined;
  // With dice of its own, so that all else stays as it was.
  const loadMs = new Dice(seed ^ 0x10ad).chance(SLOW_LOAD_PERCENT) ? SLOW_LOAD_MS : 0;
  const featureDice = new Dice(seed ^ 0xfea7);
  const hasFeatures = featureDice.chance(FEATURES_PERCENT) && bias.members === undefined;
  if (hasFeatures || bias.hasDisasters !== undefined) {
    const sizeDice = new Dice(seed ^ 0x512e);
    const numbered = sizeDice.chance(NUMBERED_PERCENT) && { firstMembers: sizeDice.between(1, 3) };
    const moves = new Dice(seed ^ 0xadd2).chance(MOVES_PERCENT);
    const drawn = withFeatures({ ...chosen, loadMs, ...numbered }, featureDice, bias);
    return { ...withFirstFiles(drawn, new Dice(seed ^ 0xf11e)), ...(moves && { moves }), ...bias };
  }
  const pairDice = new Dice(seed ^ 0x2a1b);
  const isPair =
    bias.members === 2 || (bias.members === undefined && pairDice.chance(PAIR_PERCENT));
  return { ...chosen, loadMs, ...theme, ...(isPair && pair(pairDice)), ...bias };
}

/** Each is drawn by itself, so that all combinations occur. */
function withFeatures(plain: Scenario, dice: Dice, bias: Bias): Scenario {
  const isDrawn = dice.chance(DISASTERS_PERCENT);
  const { hasDisasters = isDrawn } = bias;
  const others = hasDisasters ? [] : plain.readers.filter((name) => name !== 'users');
  return {
    ...plain,
    members: dice.pick([1, 1, 2, 2, 2, 3, 3, 3, 4, 5]) ?? 3,
    features: FEATURES.filter(() => dice.chance(40)),
    ...(dice.chance(50) && { witness: 'kept' }),
    readers: dice.chance(25) ? [...others, 'users'] : others,
    hasDisasters,
    steps: dice.between(2, 6),
    stepMs: [50, 4000],
    faultMs: [50, 5000],
    // These runs are long, so their clients are slow.
    writers: 1,
    longestPauseMs: hasDisasters ? 1000 : 300,
    ...(hasDisasters && bias.faults === undefined && dice.chance(THEME_PERCENT) && AFTERSHOCKS),
  };
}

function withFirstFiles(drawn: Scenario, dice: Dice): Scenario {
  const files = FIRST_FILES.filter((name) => dice.chance(name === 'root password' ? 35 : 20));
  return { ...drawn, features: [...(drawn.features ?? []), ...files] };
}

/** It takes time to give up the other member, and to take it back. */
function pair(dice: Dice): Bias {
  return {
    members: 2,
    witness: dice.chance(60) ? 'kept' : 'meddled',
    steps: dice.between(2, 7),
    stepMs: [20, 2500],
    faultMs: [100, 4000],
  };
}

function readersOf(dice: Dice, percent: number): Reader[] {
  return READERS.filter(
    (name) => !DRAWN_APART.has(name) && dice.chance(SELDOM.has(name) ? percent / 3 : percent),
  );
}

function short(dice: Dice): Scenario {
  return {
    members: dice.pick([1, 3]) ?? 3,
    steps: dice.between(1, 3),
    stepMs: [1, 500],
    faultMs: [1, 2000],
    writers: dice.between(1, 3),
    longestPauseMs: dice.between(20, 200),
    deleteWeight: dice.pick([4, 60]) ?? 4,
    readers: readersOf(dice, 35),
    leases: dice.between(1, 2),
    longestTtlSeconds: 2,
    leaderPercent: 40,
  };
}

function long(dice: Dice): Scenario {
  return {
    members: dice.pick([1, 3, 3, 5]) ?? 3,
    steps: dice.between(3, 10),
    stepMs: [1, 2000],
    faultMs: [1, 10_000],
    writers: dice.between(1, 10),
    longestPauseMs: dice.between(50, 500),
    deleteWeight: dice.pick([4, 60]) ?? 4,
    readers: readersOf(dice, 80),
    leases: dice.between(1, 5),
    longestTtlSeconds: 5,
    leaderPercent: 20,
  };
}
