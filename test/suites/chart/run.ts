/** Runs the scenarios inside the node, one after the other: a busy machine would lengthen the pauses. */
import { existsSync, writeFileSync } from 'node:fs';
import { CleanupList } from '../../support/cleanup.js';
import { Namespace } from './namespace.js';
import { DNS_CACHE_FILE, EARLIER_CHART, readOptions } from './options.js';
import { aliases, losses, move, sizes, snapshot, upgrade } from './scenarios.js';

// Anywhere else, helm and kubectl might lead to somebody's cluster.
if (!existsSync(EARLIER_CHART))
  throw new Error('this runs only in the node of npm run suite chart');

const scenarios = { upgrade, sizes, losses, snapshot, move, aliases };
const { only, dnsCacheSeconds, keep } = readOptions();
writeFileSync(DNS_CACHE_FILE, dnsCacheSeconds);
const faults: string[] = [];
for (const name of only) {
  const cleanup = new CleanupList();
  const namespace = new Namespace(cleanup, name);
  console.log(`${name} (namespace ${namespace.name}, DNS cache ${dnsCacheSeconds} s)`);
  try {
    await namespace.create();
    await scenarios[name](namespace);
  } catch (error) {
    namespace.faults.push(`${error}; no further step has run`);
    console.log('\n', error, `\n${await namespace.describe()}`);
  }
  await cleanup.run();
  faults.push(...namespace.faults.map((fault) => `FAILED ${name}: ${fault}`));
  if (keep && namespace.faults.length > 0) continue;
  await namespace.run(`kubectl delete namespace ${namespace.name} --wait=false`);
}
const verdict = faults.join('\n') || `${only.length} scenarios have passed`;
// The watches would keep the process.
process.stdout.write(`${verdict}\n`, () => process.exit(faults.length === 0 ? 0 : 1));
