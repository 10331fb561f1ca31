/** Makes the knobs of `src/` small (src/base/knob.ts), for this whole process. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { declared, type Knob } from '../../src/base/knob.js';
import { Dice } from './dice.js';

/** Values by the name of their knob. The others have production's. */
export type Limits = Readonly<Record<string, number>>;

const SOURCE = join(import.meta.dirname, '..', '..', 'src');

// What a seed chooses must not depend on the modules that happen to be loaded.
for (const name of readdirSync(SOURCE, { recursive: true, encoding: 'utf8' })) {
  const path = join(SOURCE, name);
  if (name.endsWith('.js') && readFileSync(path, 'latin1').includes("/knob.js'"))
    await import(pathToFileURL(path).href);
}

export const KNOBS: readonly Knob[] = declared.knobs.toSorted((a, b) => (a.name < b.name ? -1 : 1));

function set(limits: Limits): void {
  for (const each of KNOBS) Object.assign(each, { value: limits[each.name] ?? each.production });
}

const current = (): Limits => Object.fromEntries(KNOBS.map(({ name, value }) => [name, value]));

/** The relation that does not hold with these limits, if there is one. */
export function brokenRelation(limits: Limits): string | undefined {
  const before = current();
  set(limits);
  const broken = declared.relations.find(({ holds }) => !holds());
  set(before);
  return broken?.rule;
}

/**
 * Sets these limits, and production's for all other knobs. The returned function sets the earlier ones again.
 * @throws if a knob is unknown, or a relation does not hold.
 */
export function useLimits(limits: Limits): () => void {
  const unknown = Object.keys(limits).find((name) => !KNOBS.some((each) => each.name === name));
  if (unknown !== undefined) throw new Error(`there is no knob ${unknown}`);
  const broken = brokenRelation(limits);
  if (broken !== undefined) throw new Error(`these limits break a relation: ${broken}`);
  const before = current();
  set(limits);
  return () => set(before);
}

/** Like {@link useLimits}, but the other knobs keep their values. */
export function changeLimits(limits: Limits): void {
  useLimits({ ...current(), ...limits });
}

/**
 * Makes about `percent` of the knobs small, beside those that are `given`. Each has dice of its own, so a new knob
 * leaves the others as they were.
 */
export function drawLimits(seed: number | string, percent: number, given: Limits = {}): Limits {
  const before = current();
  set(given);
  const limits = { ...given };
  let wanted = KNOBS.flatMap((each) => {
    const dice = new Dice(`${seed} ${each.name}`);
    const isWanted = dice.chance(percent) && !(each.name in given);
    return isWanted ? [{ knob: each, value: dice.oneOf(each.small) }] : [];
  });
  // A value that breaks a relation may fit once another knob is small.
  for (let count = Number.POSITIVE_INFINITY; wanted.length < count;) {
    count = wanted.length;
    wanted = wanted.filter(({ knob, value }) => {
      Object.assign(knob, { value });
      const fits = declared.relations.every(({ holds }) => holds());
      if (fits) limits[knob.name] = value;
      else Object.assign(knob, { value: knob.production });
      return !fits;
    });
  }
  set(before);
  return limits;
}
