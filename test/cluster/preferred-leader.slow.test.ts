import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { waitUntil } from '../support/wait.js';
import { Cluster } from './support/cluster.js';

/** How often members look who leads, and some time for a busy machine. */
const CHECK_PERIOD_MS = 7000;
/** A member that believes that it has failed as the leader pauses for a minute. */
const PATIENCE_MS = 120_000;

test('the member with the highest priority leads whenever it can', async (context) => {
  const cluster = await Cluster.start(context, {
    size: 3,
    memberFlags: [['--leader-priority=1'], ['--leader-priority=5'], []],
  });
  const [first, preferred] = cluster.members;
  const leads = async (member = preferred): Promise<boolean> =>
    (await cluster.waitForLeader()) === member;
  await waitUntil('the preferred member to lead', () => leads(), PATIENCE_MS);
  // If the next one led at first, it has to see who took over: otherwise it believes that it failed.
  // It looks by a timer, and gives no sign of having looked.
  await delay(CHECK_PERIOD_MS);
  await preferred?.stop();
  await waitUntil('the next one to lead', () => leads(first), PATIENCE_MS);
  await preferred?.start();
  await waitUntil('the preferred member to lead again', () => leads(), PATIENCE_MS);
});
