// What each test file costs, as `run-tests.mjs --record` has measured it.
import { readFileSync, writeFileSync } from 'node:fs';
import { tierOf } from './names.mjs';

const PATH = new URL('../../test/data/file-costs.json', import.meta.url);
const STORED = JSON.parse(readFileSync(PATH, 'utf8'));
/** A file of the fast tier is stored only if it costs more than this, or runs a cluster. */
const FAST = { seconds: 5, cpuSeconds: 1, members: 0 };
/** A slow file that was never measured may run a cluster. */
const UNKNOWN = { seconds: 20, cpuSeconds: 10, members: 3 };

/** A file's `seconds`, the `cpuSeconds` of all its processes, and the most `members` that it runs at once. */
export const costOf = (name) => STORED[name] ?? (tierOf(name) === 'fast' ? FAST : UNKNOWN);

/** Stores `measured`, a map from names to costs, and drops the files that are not among `names`. */
export function storeCosts(measured, names) {
  const rows = names.flatMap((name) => {
    const cost = measured.get(name) ?? STORED[name];
    if (cost === undefined) return [];
    const { seconds, cpuSeconds, members } = cost;
    if (tierOf(name) === 'fast' && seconds <= FAST.seconds && members < 2) return [];
    const times = `"seconds": ${Math.ceil(seconds)}, "cpuSeconds": ${+cpuSeconds.toFixed(1)}`;
    return [`  "${name}": { ${times}, "members": ${members} }`];
  });
  writeFileSync(PATH, `{\n${rows.join(',\n')}\n}\n`);
}
