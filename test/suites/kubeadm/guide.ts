import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../support/repository.js';

/** The first block of a language below a heading of docs/kubernetes.md. */
export function guideBlock(heading: string, language: 'sh' | 'yaml'): string {
  const guide = readFileSync(join(repositoryRoot, 'docs', 'kubernetes.md'), 'utf8');
  const section = guide.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const [, block] = new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\`$`, 'm').exec(section) ?? [];
  if (block === undefined) throw new Error(`the guide has no ${language} below "${heading}"`);
  return block;
}
