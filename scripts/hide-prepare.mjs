// Renames the script `prepare` in package.json while npm packs (`on`), and back (`off`). npm never
// runs it for a package from a file, but warns of it as of an install script. If a pack is
// interrupted, the next one puts the name back.
//
// Nothing gentler works: `prepare` is the only script that npm runs before it packs a git URL, and
// `npm pack` takes package.json as it is on the disk. A release does not come here: see release/packages.mjs.
import { readFileSync, writeFileSync } from 'node:fs';

const path = new URL('../package.json', import.meta.url);
const names = ['"prepare":', '"prepare:hidden":'];
const [from, to] = process.argv[2] === 'on' ? names : names.toReversed();
writeFileSync(path, readFileSync(path, 'utf8').replace(from, to));
