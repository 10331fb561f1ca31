/**
 * A program that appends `<name> <attempt>` to a record in a directory, by compare-and-swap, until
 * `count` writes are confirmed. It begins when its input ends, and prints how each attempt went.
 */
import { text } from 'node:stream/consumers';
import { openRecords } from '../../src/backup/index.js';

const [url = '', name, count] = process.argv.slice(2);
const { records } = await openRecords(url);

async function append(line: string): Promise<string> {
  const record = await records.read('a');
  const bytes = Buffer.from(`${record?.bytes ?? ''}${line}\n`);
  return (await records.replace('a', bytes, record?.version)).outcome;
}

console.error('ready');
await text(process.stdin);
for (let attempt = 0, confirmed = 0; confirmed < Number(count); attempt++) {
  const line = `${name} ${attempt}`;
  const outcome = await append(line).catch((error: NodeJS.ErrnoException) => {
    // The others have moved on so far that a file of this attempt is gone.
    if (error.code === 'ENOENT') return 'unknown';
    throw error;
  });
  if (outcome === 'replaced') confirmed++;
  console.log(`${outcome}:${line}`);
}
