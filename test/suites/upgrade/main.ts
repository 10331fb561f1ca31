/**
 * Rolling upgrades of three members, from the last release and etcd, under writers that check every acknowledged
 * write. It builds the commits from git history, which CI does not have. docs/testing.md lists what it needs.
 *
 *   npm run suite upgrade
 *   npm run suite upgrade -- --from <origin>         only from 9d2e589a or etcd; may be repeated
 *   npm run suite upgrade -- --earlier <directory>   takes the programs of the one commit in --from from there
 *   npm run suite upgrade -- --only <words>          runs the scenarios whose names contain them
 */
import '../../support/clear-variables.js';
import { test } from 'node:test';
import { parseArgs } from 'node:util';
import { seed } from '../../support/seed.js';
import { Deployment } from './deployment.js';
import { PREDECESSORS, releasesOf } from './releases.js';
import {
  loseLeadersOnTheWay,
  RESTORES,
  restoreHalfway,
  rollBack,
  sleepThroughUpgrade,
  swapLeaders,
} from './scenarios.js';

const ORIGINS = [...PREDECESSORS.keys(), 'etcd'];
const { values: options } = parseArgs({
  options: {
    from: { type: 'string', multiple: true, default: ORIGINS },
    earlier: { type: 'string' },
    only: { type: 'string', default: '' },
  },
});
if (!options.from.every((origin) => ORIGINS.includes(origin)))
  throw new Error(`--from takes one of ${ORIGINS.join(', ')}`);
if (options.earlier && options.from.filter((origin) => PREDECESSORS.has(origin)).length !== 1)
  throw new Error('--earlier needs --from with the commit of its programs, and no other commit');

console.log(`again with KVORUM_TEST_SEED=${seed}`);
for (const release of options.from.flatMap((origin) => releasesOf(origin, options.earlier))) {
  const add = (words: string, scenario: typeof rollBack, hasShortLog = false): void => {
    const name = `from ${release.name}: ${words}`;
    if (!name.includes(options.only)) return;
    test(name, (t) => Deployment.run(t, { release, hasShortLog }, scenario));
  };
  for (const [words, restore] of Object.entries(RESTORES)) {
    add(words, (deployment) => restoreHalfway(deployment, restore));
  }
  add('a member sleeps through the upgrade, and catches up by the log', sleepThroughUpgrade);
  add('a member sleeps through the upgrade, and gets a snapshot', sleepThroughUpgrade, true);
  // As the leader, etcd 3.4 keeps 5,000 entries, and so would send no snapshot.
  add('a member is rolled back, leads, and is upgraded again', rollBack, !release.isEtcd);
  add('old and new leaders are lost under writes', loseLeadersOnTheWay);
  add('killed leaders come back at once as the other version, under writes', swapLeaders);
}
