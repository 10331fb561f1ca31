// What each test file costs, as `run-tests.mjs --record` has measured it.
import { readFileSync, writeFileSync } from 'node:fs';
import { tierOf } from './names.mjs';

const PATH = new URL('../../test/data/file-costs.json', import.meta.url);
const STORED = JSON.parse(readFileSync(PATH, 'utf8'));
/** For a file without stored costs, by its tier. A slow one may run a cluster. */
const ASSUMED = {
  fast: { seconds: 5, cpuSeconds: 1, members: 0 },
  slow: { seconds: 20, cpuSeconds: 10, members: 3 },
  full: { seconds: 600, cpuSeconds: 300, members: 3 },
};

/** A file's `seconds`, the `cpuSeconds` of all its processes, and the most `members` that it runs at once. */
export const costOf = (name) => STORED[name] ?? ASSUMED[tierOf(name)];

/** Stores `measured`, a map from names to costs, and drops the files that are not among `names`. */
export function storeCosts(measured, names) {
  const rows = names.flatMap((name) => {
    const cost = measured.get(name) ?? STORED[name];
    if (cost === undefined) return [];
    const { seconds, cpuSeconds, members } = cost;
    if (tierOf(name) === 'fast' && seconds <= ASSUMED.fast.seconds && members < 2) return [];
    const times = `"seconds": ${Math.ceil(seconds)}, "cpuSeconds": ${+cpuSeconds.toFixed(1)}`;
    return [`  "${name}": { ${times}, "members": ${members} }`];
  });
  writeFileSync(PATH, `{\n${rows.join(',\n')}\n}\n`);
}
