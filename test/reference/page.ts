/** The generated parts of the manual. Each stands between `<!-- name -->` and `<!-- end -->`. */
import './large-machine.js';
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FLAG_TABLE, SECTIONS } from '../../src/config/flags.js';
import { repositoryRoot } from '../support/repository.js';
import { LIMITS } from './limits.js';

const REFERENCE_PAGE = 'docs/reference.md';

export type Parts = Readonly<Record<string, string>>;
type Row = readonly string[];

export function table(head: Row, rows: readonly Row[]): string {
  const line = (cells: Row): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}

export const code = (text: string): string => (text === '' ? '' : `\`${text}\``);

/** The page as it is on disk, with these parts instead of its own. */
function pageWith(parts: Parts, path: string): string {
  let page = readFileSync(join(repositoryRoot, path), 'utf8');
  for (const [name, text] of Object.entries(parts)) {
    const place = new RegExp(`<!-- ${name} -->\n[^]*?<!-- end -->`);
    assert.match(page, place);
    page = page.replace(place, () => `<!-- ${name} -->\n${text}\n<!-- end -->`);
  }
  return page;
}

export function updatePage(parts: Parts, path = REFERENCE_PAGE): void {
  writeFileSync(join(repositoryRoot, path), pageWith(parts, path));
}

export function assertPageHas(parts: Parts, path = REFERENCE_PAGE): void {
  const lines = readFileSync(join(repositoryRoot, path), 'utf8').split('\n');
  const wanted = pageWith(parts, path).split('\n');
  const first = wanted.findIndex((line, index) => line !== lines[index]);
  const advice = `${path}:${first + 1} is out of date: run "npm run reference"`;
  assert.equal(first, -1, `${advice}\nis:     ${lines[first]}\nwanted: ${wanted[first]}`);
}

const NOT_IN_ETCD = ' (not in etcd)';

/** The flags that etcd lacks, except for those that the tables of limits name. `etcd --help` lists all. */
function flagRows(): Row[] {
  const limits = Object.values(LIMITS).flat(2).join();
  return SECTIONS.flatMap(([, names]) => names).flatMap((name) => {
    const { defaultText, help } = FLAG_TABLE[name];
    if (!help.includes(NOT_IN_ETCD) || limits.includes(code(`--${name}`))) return [];
    const flag = defaultText === '' ? `--${name}` : `--${name}=${defaultText}`;
    return [[code(flag), help.replace(NOT_IN_ETCD, '')]];
  });
}

/** The fields of an interface of src/library, with their comments. */
function optionRows(file: string, name: string, caller: string): Row[] {
  const source = readFileSync(join(repositoryRoot, 'src', 'library', file), 'utf8');
  const body = new RegExp(`^export interface ${name} \\{$([^]*?)^\\}`, 'm').exec(source)?.[1] ?? '';
  const fields = [...body.matchAll(/\/\*\*([\s\S]*?)\*\/\s*readonly (\w+)/g)];
  assert.equal(fields.length, body.match(/^ {2}readonly /gm)?.length, `comments in ${name}`);
  return fields.map(([, comment = '', field = '']) => {
    const text = comment.replace(/(\s*\n\s*\*?)+\s*/g, ' ').replace(/\{@link (.*?)\}/g, '`$1`');
    return [code(caller), code(field), text.trim()];
  });
}

/** The parts that need no running program. */
export function partsFromCode(): Parts {
  return {
    limits: Object.entries(LIMITS)
      .map(([topic, rows]) => table([topic, 'limit', 'beyond it'], rows))
      .join('\n\n'),
    flags: table(['flag', 'meaning'], flagRows()),
    library: table(
      ['function', 'option', 'meaning'],
      [
        ...optionRows('server.ts', 'ServerOptions', 'startServer'),
        ...optionRows('cluster.ts', 'ClusterOptions', 'startCluster'),
      ],
    ),
  };
}
