import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../test/support/repository.js';
import { type Block, checkPublishable, renderHeadline, renderSection } from './published.js';
import { failuresOf, type Run, readJson, writeJson } from './results.js';

/**
 * Adds a run to those that the READMEs are made from, and writes its section and the headline table again. Returns what
 * became of each.
 *
 * @throws if the run is not fit for them, or a file lacks its markers.
 */
export function publish(run: Run, root = repositoryRoot): string[] {
  checkPublishable(run);
  const path = join(root, 'bench', 'results', 'published.json');
  const runs = [...(existsSync(path) ? readJson<Run[]>(path) : []), run];
  writeJson(path, runs);
  return [
    ...failuresOf(run).map((failure) => `not published: ${failure}`),
    writeBlock(join(root, 'bench', 'README.md'), run.benchmark, renderSection(runs, run.benchmark)),
    writeBlock(join(root, 'README.md'), 'headline', renderHeadline(runs)),
  ];
}

function writeBlock(path: string, name: string, block: Block): string {
  if ('missing' in block) return `${path} is unchanged: ${name} needs ${block.missing.join(', ')}`;
  const [beginMark, endMark] = [`<!-- ${name}: begin -->`, `<!-- ${name}: end -->`];
  const text = readFileSync(path, 'utf8');
  const [begin, end] = [text.indexOf(beginMark), text.indexOf(endMark)];
  if (begin < 0 || end < begin) throw new Error(`${path} lacks ${beginMark} and ${endMark}`);
  const parts = [text.slice(0, begin + beginMark.length), block.markdown, text.slice(end)];
  writeFileSync(path, parts.join('\n\n'));
  return `${path} has the new ${name}`;
}
