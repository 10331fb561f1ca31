import assert from 'node:assert/strict';
import type { Deployment } from './deployment.js';
import { CURRENT } from './releases.js';

interface Restore {
  readonly upgradedCount: 1 | 2;
  /** Whose `etcdutl` restores. The snapshot comes from a member of the other version. */
  readonly tool: 'old' | 'new';
  /** If the third member lacks ids, it is down for a while before the snapshot, so that the other two commit one. */
  readonly hasId?: true;
  /** The third member misses the restore, and returns with its old data. The others get this token. */
  readonly tokenWithoutThird?: string;
}

const FIRST_TOKEN = 'etcd-cluster';
export const RESTORES: Readonly<Record<string, Restore>> = {
  'one is upgraded, and the old etcdutl restores all': { upgradedCount: 1, tool: 'old' },
  'one is upgraded, and the new etcdutl restores all': { upgradedCount: 1, tool: 'new' },
  'two have an id, and the old etcdutl restores all': {
    upgradedCount: 2,
    tool: 'old',
    hasId: true,
  },
  'two have an id, and the new etcdutl restores all': {
    upgradedCount: 2,
    tool: 'new',
    hasId: true,
  },
  'one is upgraded, and an old member misses the restore with a new token': {
    upgradedCount: 1,
    tool: 'old',
    tokenWithoutThird: `${FIRST_TOKEN}-restored`,
  },
  'two are upgraded, and the old member misses the restore with a new token': {
    upgradedCount: 2,
    tool: 'new',
    tokenWithoutThird: `${FIRST_TOKEN}-restored`,
  },
  'two are upgraded, and the old member misses the restore with the same token': {
    upgradedCount: 2,
    tool: 'new',
    tokenWithoutThird: FIRST_TOKEN,
  },
};

export async function restoreHalfway(deployment: Deployment, restore: Restore): Promise<void> {
  const [first, second, third] = deployment.voters;
  const old = third.release;
  const upgraded = deployment.voters.slice(0, restore.upgradedCount);
  let before = old.isEtcd ? {} : await deployment.commonTimeline(deployment.voters);
  await deployment.install(CURRENT, ...upgraded);
  await deployment.lead(first);
  await first.untilReported('mixed_versions', 'warning');
  for (const each of upgraded) {
    const { id } = await each.timeline();
    assert.equal(id || undefined, before.id, `${each.name} has a new id while an old member runs`);
  }
  if (restore.hasId && old.isEtcd) {
    await third.stop();
    before = await deployment.commonTimeline(upgraded);
    await third.start();
    await deployment.progress();
  }

  const [tool, source] = restore.tool === 'old' ? [old, first] : [CURRENT, third];
  const file = await deployment.saveBeforeAccident(source);
  const isThirdMissed = restore.tokenWithoutThird !== undefined;
  const restored = isThirdMissed ? [first, second] : deployment.voters;
  await deployment.restore(file, tool, restored, restore.tokenWithoutThird ?? FIRST_TOKEN);
  await deployment.progress();
  if (isThirdMissed) await returnOnOldData(deployment, restore);

  await deployment.install(CURRENT, ...deployment.voters.filter(({ release }) => release === old));
  assert.notEqual((await deployment.finish()).id, before.id, 'a restore begins a timeline');
}

/** The third member has missed a restore. It is kept out before and after its upgrade, and is then added again. */
async function returnOnOldData(deployment: Deployment, restore: Restore): Promise<void> {
  const [first, , third] = deployment.voters;
  await deployment.assertKeptOut(third);
  await third.stop();
  third.release = CURRENT;
  assert.equal(await deployment.assertKeptOut(third), 'waits', 'nobody yields to a restore');
  // With another token, the restored members are another cluster.
  if (restore.tokenWithoutThird === FIRST_TOKEN) {
    for (const each of [first, third]) await each.untilReported('other_history', 'critical');
  }
  await third.stop();
  await deployment.addAgain(third);
}

/** With a short log, the member gets a snapshot in the place of the entry with the id. */
export async function sleepThroughUpgrade(deployment: Deployment): Promise<void> {
  const [first, second, sleeper] = deployment.voters;
  await sleeper.stop();
  const timeline = await deployment.upgrade(first, second);
  await deployment.progress(300);

  await sleeper.catchUp();
  await deployment.progress();
  await deployment.lead(sleeper);
  await deployment.verify();
  await deployment.install(CURRENT, sleeper);
  assert.equal((await deployment.finish()).id, timeline.id);
}

/** With a short log, the old program truncates the WAL behind the entry with the id, and sends a snapshot, which may lack it. */
export async function rollBack(deployment: Deployment): Promise<void> {
  const [first, second] = deployment.voters;
  const old = first.release;
  const timeline = await deployment.upgrade(...deployment.voters);

  await deployment.install(old, first);
  await deployment.lead(first);
  await second.stop();
  await deployment.progress(300);
  await second.catchUp();
  await deployment.verify();
  await deployment.install(CURRENT, first);
  assert.equal((await deployment.finish()).id, timeline.id);
}

/** With one upgraded member and with two, an old and a new leader are lost. */
export async function loseLeadersOnTheWay(deployment: Deployment): Promise<void> {
  const [first, second, third] = deployment.voters;
  for (const upgraded of [first, second]) {
    await deployment.install(CURRENT, upgraded);
    for (const leader of [upgraded, third]) {
      await deployment.loseLeader(leader, 'killed');
      await deployment.loseLeader(leader, 'silenced');
    }
  }
  await deployment.install(CURRENT, third);
  await deployment.loseLeader(third, 'silenced');
  await deployment.finish();
}

/**
 * Each step of an upgrade, and of the way back, kills the leader and starts the other version in its place at once.
 * The others must not take the new process for the version that they knew at this address.
 */
export async function swapLeaders(deployment: Deployment): Promise<void> {
  const [first, second, third] = deployment.voters;
  const old = first.release;
  for (const machine of [first, second]) await deployment.loseLeader(machine, 'restarted', CURRENT);
  for (const machine of [second, first]) {
    await deployment.loseLeader(machine, 'restarted', old);
    await deployment.loseLeader(machine, 'silenced');
  }
  await deployment.verify();
  await deployment.install(CURRENT, first, second, third);
  await deployment.finish();
}
