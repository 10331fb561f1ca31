/**
 * Scenarios that have found a fault. A seed alone plays something else as soon as a table of faults or
 * options changes, so these files name the members' options, the clients and every step.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { repositoryRoot } from '../support/repository.js';
import type { Outcome } from './run.js';
import type { Scenario } from './scenario.js';

const DIRECTORY = join(repositoryRoot, 'test', 'data', 'sim', 'scenarios');

export interface Kept {
  readonly seed: number;
  readonly scenario: Scenario;
}

export const keptNames = (): string[] =>
  readdirSync(DIRECTORY).map((file) => basename(file, '.json'));

export function readKept(name: string): Kept {
  return JSON.parse(readFileSync(join(DIRECTORY, `${name}.json`), 'utf8'));
}

export function textToKeep(seed: number, { simulation, script }: Outcome): string {
  const kept: Kept = { seed, scenario: { ...simulation.scenario, script } };
  return `${JSON.stringify(kept, null, 2)}\n`;
}

/** @throws if the name is taken. */
export function keep(name: string, seed: number, outcome: Outcome): void {
  writeFileSync(join(DIRECTORY, `${name}.json`), textToKeep(seed, outcome), { flag: 'wx' });
}
