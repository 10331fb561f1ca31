import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/repository.js';
import { examplesOf, isAsExpected, type Step } from './examples.js';

/** As a reader sees them: the line that starts the server, those of the second terminal, and the one for the tests. */
export function readmeCommands(): { start: string; steps: Step[]; tests: string } {
  const text = readFileSync(join(repositoryRoot, 'README.md'), 'utf8');
  const [first, second] = examplesOf(text.replace(/^<!--.*-->\n/gm, ''));
  const start = first?.steps[0]?.command;
  const tests = /`([^`]*npm test)`/.exec(text)?.[1];
  assert.ok(start && tests && second?.steps.length, 'the README begins differently');
  return { start, steps: [...second.steps], tests };
}

export function assertPrinted({ command, expected = ['…'] }: Step, output: string): void {
  const lines = output.split('\n').filter((line) => line !== '');
  if (!isAsExpected(lines, expected)) assert.deepEqual(lines, expected, command);
}
