/** The columns of the tables that scripts cut apart, as lines of the public surface. */
import assert from 'node:assert/strict';

/** A line for each title in the output, with its position. So only a column at the end changes no line. */
export function columnLines(command: string, output: string): string[] {
  const lines = output.split('\n');
  const boxed = lines.find((line) => line.startsWith('│'));
  const titles = boxed?.split('│').slice(1, -1) ?? lines[0]?.trim().split(/ {2,}/) ?? [];
  assert.ok(titles.length > 1, `${command} has printed no table:\n${output}`);
  return titles.map((title, at) => `column ${command}: ${at + 1} ${title.trim()}`);
}
