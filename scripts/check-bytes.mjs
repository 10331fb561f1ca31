// Arguments and lines of the command-line programs need not be UTF-8 (src/base/byte-text.ts). Buffer.from()
// would silently change such a key or value, so only bytesOfText() may convert text to bytes.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const source = join(import.meta.dirname, '..', 'src');
/** Buffer.from() of anything but a list, a text that is written there, or a text in a named encoding. */
const GIVEN_TEXT = /Buffer\.from\((?!\s*(?:\[|'[^']*'\)|[^()]*, '(?:latin1|hex|base64)'\)))/g;

let problems = 0;
for (const name of readdirSync(source, { recursive: true })) {
  if (!/^(cli|daemon)\b.*\.ts$/.test(name)) continue;
  const code = readFileSync(join(source, name), 'utf8');
  for (const { index } of code.matchAll(GIVEN_TEXT)) {
    const line = code.slice(0, index).split('\n').length;
    console.error(`src/${name}:${line}: bytesOfText() instead of Buffer.from()`);
    problems++;
  }
}
if (problems > 0) process.exit(1);
console.log('bytes: the programs keep what is not UTF-8');
