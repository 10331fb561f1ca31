/**
 * The chains whose verdicts record.ts has asked of a real etcd. The seed decides all that bears on a
 * verdict. Keys and dates are new in each run, so the record holds no key and does not expire.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { Dice } from '../../support/dice.js';
import { repositoryRoot } from '../../support/repository.js';
import {
  EVERYTHING,
  type Form,
  formOf,
  PATHS,
  POLICIES,
  planOf,
  THEMES,
  type Trait,
} from './certificate-forms.js';
import { BOUNDS, damagedExtension, damagedName, LEAF_NAMES, ODD_TRAITS } from './odd-traits.js';

export const RECORD_FILE = join(repositoryRoot, 'test/data/certificate-verdicts.json');

export interface Recording {
  readonly judge: string;
  readonly seed: string;
  readonly batches: readonly Batch[];
}

/** For each form and role: `y` admitted, `n` refused, `-` Node.js cannot show it. */
export interface Batch {
  readonly digest: string;
  readonly client: string;
  readonly server: string;
}

/** The forms of a batch share one file of CAs. */
const FORMS_PER_BATCH = 100;
/** Instead of a level of the chain: a certificate that is sent, but not needed. */
const SPARE = -1;

const TRAITS = [...EVERYTHING, ...POLICIES, ...ODD_TRAITS];
/** The first forms have each trait alone, at each place in a chain of three. Random ones follow. */
const SINGLES = [1, SPARE, 0, 2].flatMap((level) => TRAITS.map((trait) => ({ trait, level })));

export function batchOf(seed: string, batch: number): Form[] {
  return Array.from({ length: FORMS_PER_BATCH }, (_, at) =>
    formAt(seed, batch * FORMS_PER_BATCH + at),
  );
}

/** Tells when the generator has changed since the recording. */
export const digestOf = (forms: readonly Form[]): string =>
  createHash('sha256')
    .update(forms.map(({ title }) => title).join('\n'))
    .digest('hex')
    .slice(0, 16);

function formAt(seed: string, index: number): Form {
  const single = SINGLES[index];
  if (single !== undefined) return formWith(`form ${index}`, 1, [single]);
  const dice = new Dice(`${seed} ${index}`);
  const intermediates = dice.oneOf([0, 1, 1, 2, 3]);
  const changes = randomTraits(dice).map((trait) => ({
    trait,
    level: dice.below(10) === 0 ? SPARE : dice.below(intermediates + 2),
  }));
  return formWith(`form ${index}`, intermediates, changes);
}

function randomTraits(dice: Dice): Trait[] {
  const theme: readonly (readonly Trait[])[] = dice.oneOf([
    dice.oneOf(THEMES),
    dice.oneOf(THEMES),
    [[damagedExtension(dice)]],
    [[damagedExtension(dice)]],
    [BOUNDS, [damagedName(dice)]],
    [BOUNDS, LEAF_NAMES],
    [ODD_TRAITS, PATHS],
    [TRAITS, TRAITS],
  ]);
  const chosen = theme.map((list) => dice.oneOf(list));
  // OpenSSL does not show a leaf whose signature the other side has not listed, even a trusted one.
  const isUnlisted = chosen.some(({ name }) => /ed448|sha1$|sha224|PSS/.test(name));
  return chosen.filter(({ name }) => !isUnlisted || !/^trusted|in turn/.test(name));
}

function formWith(
  name: string,
  intermediates: number,
  changes: readonly { trait: Trait; level: number }[],
): Form {
  const plan = planOf(name, intermediates);
  const spare = planOf(`${name} spare`).root;
  if (changes.some(({ level }) => level === SPARE)) plan.sent.push(spare);
  for (const { trait, level } of changes) trait.change(plan.chain[level] ?? spare, plan);
  const titles = changes.map(
    ({ trait, level }) => `${level === SPARE ? 'spare' : level}: ${trait.name}`,
  );
  return formOf([`${name}, chain of ${plan.chain.length}`, ...titles].join('; '), plan);
}
