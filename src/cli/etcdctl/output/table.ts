import { createRequire } from 'node:module';
import { CommandError, EXIT } from '../../framework/exit.js';
import { trimSpaces } from '../go-spaces.js';
import type { Result, Rows } from './result.js';
import { hashRows, healthRows, memberRows, statusRows } from './rows.js';

/** scripts/bundle-programs.mjs makes it. */
const WIDTH_BUNDLE = '../../../../programs/string-width.cjs';

/** `--write-out=table`: lists with few fields, in a box. */
export function toTable(result: Result): string {
  switch (result.kind) {
    case 'memberList':
      return draw(memberRows(result.response));
    case 'endpointHealth':
      return draw(healthRows(result.endpoints));
    case 'endpointStatus':
      return draw(statusRows(result.endpoints));
    case 'endpointHash':
      return draw(hashRows(result.endpoints));
    case 'plain':
      if (result.rows !== undefined) return draw(result.rows);
  }
  throw new CommandError(EXIT.badFeature, 'table not supported as output format');
}

function center(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2);
  return ' '.repeat(left) + text.padEnd(width - left);
}

/** The columns of a text in a terminal. The library is loaded only when needed, because that takes 25 ms. */
function stringWidth(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  const library: typeof import('string-width') = createRequire(import.meta.url)(WIDTH_BUNDLE);
  return library.default(text);
}

const alignRight = (text: string, width: number): string =>
  ' '.repeat(width - stringWidth(text)) + text;

/** A row as lines of the terminal. The error of a proxy, for example, has several. */
function linesOf(row: readonly string[]): string[][] {
  const cells = row.map((cell) => trimSpaces(cell).split('\n'));
  const height = Math.max(...cells.map((lines) => lines.length));
  return Array.from({ length: height }, (_, index) => cells.map((lines) => lines[index] ?? ''));
}

/** Draws a box around rows, with numbers aligned to the right. */
export function draw({ header, rows }: Rows): string {
  const titles = header.map((title) => title.replaceAll('_', ' ').toUpperCase());
  const lines = rows.flatMap(linesOf);
  const widths = titles.map((title, column) =>
    Math.max(title.length, ...lines.map((cells) => stringWidth(cells[column] ?? ''))),
  );
  const rule = (left: string, middle: string, right: string): string =>
    `${left}${widths.map((width) => '─'.repeat(width + 2)).join(middle)}${right}\n`;
  const drawLine = (
    cells: readonly string[],
    align: (text: string, width: number) => string,
  ): string => `│ ${cells.map((cell, column) => align(cell, widths[column] ?? 0)).join(' │ ')} │\n`;
  return [
    rule('┌', '┬', '┐'),
    drawLine(titles, center),
    rows.length === 0 ? '' : rule('├', '┼', '┤'),
    ...lines.map((cells) => drawLine(cells, alignRight)),
    rule('└', '┴', '┘'),
  ].join('');
}
