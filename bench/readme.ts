import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../test/support/repository.js';

/** Puts what was measured into a README, between the two marks of a section. Returns the path. */
export function writeIntoReadme(
  markdown: string,
  section = 'measured',
  file = 'bench/README.md',
): string {
  const path = join(repositoryRoot, file);
  const [beginMark, endMark] = [`<!-- ${section}: begin -->`, `<!-- ${section}: end -->`];
  const text = readFileSync(path, 'utf8');
  const begin = text.indexOf(beginMark);
  const end = text.indexOf(endMark);
  if (begin < 0 || end < begin) throw new Error(`${path} lacks ${beginMark} and ${endMark}`);
  const parts = [text.slice(0, begin + beginMark.length), markdown.trim(), text.slice(end)];
  writeFileSync(path, parts.join('\n\n').replaceAll(/\n{3,}/g, '\n\n'));
  return path;
}
