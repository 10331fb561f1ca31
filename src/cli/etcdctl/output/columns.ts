import { isUtf8 } from 'node:buffer';
import { quoteBytes } from '../../../base/go/text.js';
import { escapeInvisible, INVISIBLE } from '../../../base/invisible.js';
import type { Rows } from './result.js';

/** Formats rows for people: numbers are aligned to the right, and the last column has no fixed width. */
export function alignColumns({ header, rows }: Rows): string {
  const lines = [header, ...rows];
  const widths = header.map((_, column) =>
    Math.max(...lines.map((line) => line[column]?.length ?? 0)),
  );
  return lines
    .map((line) => {
      const cells = line.map((cell, column) =>
        column === line.length - 1 ? cell : cell.padStart(widths[column] ?? 0),
      );
      return `${cells.join('  ').trimEnd()}\n`;
    })
    .join('');
}

/** A key for a line of text: unchanged if all of it can be seen, otherwise in Go's quotes. */
export function showKey(key: Buffer): string {
  const text = key.toString();
  const isPlain = isUtf8(key) && !text.startsWith(' ') && !needsQuotes(text);
  return isPlain ? text : quoteVisibly(key);
}

/** Whether a part of a line cannot be seen, or the line could be mistaken for a quoted one. */
export function needsQuotes(line: string): boolean {
  if (INVISIBLE.test(line) || line.endsWith(' ')) return true;
  return line.startsWith('"') && line.endsWith('"') && /\\|^"[ (]| "$/.test(line);
}

/** Go's quotes, which by themselves leave blank letters and variation selectors as they are. */
export function quoteVisibly(bytes: Buffer): string {
  return escapeInvisible(quoteBytes(bytes));
}

/** Formats 1234567 as 1,234,567. */
export function groupDigits(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',');
}
