import { isUtf8 } from 'node:buffer';
import { hasControlCharacter } from '../../../base/control-characters.js';
import { quoteBytes } from '../../../base/go/text.js';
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

/** Formats a key for a line of text: unchanged if it is printable, otherwise in Go's quotes. */
export function showKey(key: Buffer): string {
  const text = key.toString();
  return isUtf8(key) && !hasControlCharacter(text) ? text : quoteBytes(key);
}

/** Formats 1234567 as 1,234,567. */
export function groupDigits(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',');
}
