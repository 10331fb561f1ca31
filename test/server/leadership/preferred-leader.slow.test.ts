/** `--leader-priority`, in virtual time. */
import assert from 'node:assert/strict';
import { describe, it, test } from 'node:test';
import { MessageType } from '../../../src/raft/index.js';
import { Health } from '../../../src/server/leadership/health.js';
import { RaftDriver } from '../../../src/server/replication/raft-driver.js';
import { serverOf, start } from '../sick-scene.js';

for (const sendsReports of [true, false]) {
  describe(`a member with a priority, whose leader ${sendsReports ? 'is a kvorum' : 'sends no reports'}`, () => {
    /** It has just started again, with its priority. */
    async function startPreferred(
      context: it.TestContext,
      before: (scene: Awaited<ReturnType<typeof start>>) => void = () => {},
    ) {
      if (!sendsReports)
        context.mock.method(Health.prototype, 'sending', (message: never) => message);
      const scene = await start();
      const transfers = context.mock.method(RaftDriver.prototype, 'transferLeader');
      scene.follower.configure({ leaderPriority: 5 });
      scene.follower.kill();
      before(scene);
      scene.follower.start();
      const leads = () => scene.follower.server?.isLeader === true;
      return { ...scene, leads, transferCount: () => transfers.mock.callCount() };
    }

    it('takes over, but not again for a minute after it has lost the leadership', async (context) => {
      const { cluster, follower, third, leads } = await startPreferred(context);
      await cluster.run(7000);
      assert.ok(leads());
      await cluster.settle(serverOf(follower).leadership.moveTo(serverOf(third).memberId));
      await cluster.run(58_000);
      assert.ok(!leads());
      await cluster.run(9000);
      assert.ok(leads());
    });

    it('does not stop all writes to take over while it is far behind', async (context) => {
      const { cluster, follower, leader, load, leads, transferCount } = await startPreferred(
        context,
        ({ cluster, follower }) => {
          const { name } = follower;
          cluster.network.loses = ({ type, to }) =>
            type === MessageType.append &&
            to === cluster.machines.find((each) => each.name === name)?.server?.memberId;
        },
      );
      assert.ok((await load(12_000, () => [leader])).longestMs < 50);
      assert.equal(transferCount(), 0);
      cluster.network.healAll();
      await cluster.until(leads);
      assert.ok(serverOf(follower).store.revision > 600);
    });

    it('is tried less and less often if it cannot take over', async (context) => {
      const { cluster, transferCount } = await startPreferred(context, ({ cluster }) => {
        cluster.network.loses = ({ type }) => type === MessageType.timeoutNow;
      });
      await cluster.run(70_000);
      assert.equal(transferCount(), 4);
    });

    it('does not take over while its large messages are lost', async (context) => {
      const { cluster, transferCount } = await startPreferred(context, (scene) => {
        for (const { name } of [scene.leader, scene.third])
          scene.cluster.network.loseLarge(scene.follower.name, name);
      });
      await cluster.run(30_000);
      assert.equal(transferCount(), 0);
    });

    it('hands over without a pause if it commits nothing right after it has taken over', async (context) => {
      const { cluster, follower, leader, third, leads, load } = await startPreferred(context);
      await cluster.until(leads);
      // A follower repeats only the writes that it has sent after the leader's first heartbeat.
      await cluster.run(100);
      for (const { name } of [leader, third]) cluster.network.loseLarge(follower.name, name);
      context.mock.restoreAll();
      assert.ok((await load(1000, () => [third], 4000)).longestMs < 4000);
      assert.ok(!leads());
    });

    it('leaves a member that it does not reach its leader, unless that reports having lost it too', async (context) => {
      const { cluster, third, leads } = await startPreferred(
        context,
        ({ cluster, follower, third }) => cluster.network.cut(follower.name, third.name),
      );
      await cluster.run(20_000);
      assert.ok(!leads());
      third.kill();
      await cluster.run(7000);
      assert.equal(leads(), sendsReports);
    });
  });
}

test('a member with a priority does not take a new leader for one that sends no reports', async () => {
  const { cluster, leader, follower, third } = await start();
  follower.configure({ leaderPriority: 5 });
  follower.kill();
  follower.start();
  const asked: string[] = [];
  cluster.onLine = (machine, line) => {
    if (machine === follower && line.startsWith('transferring')) asked.push(line);
  };
  for (let count = 0; count < 200; count++) {
    const [from, to] = count % 2 === 0 ? [leader, third] : [third, leader];
    serverOf(from).raft.driver.transferLeader(serverOf(to).memberId);
    await cluster.run(70);
  }
  assert.deepEqual(asked, []);
});
