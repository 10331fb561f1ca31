/** Faults that need several things at once before the log takes a rare path. */
import assert from 'node:assert/strict';
import { encodeLegacyPut } from '../../src/proto/legacy-request.js';
import { ProposalDroppedError } from '../../src/raft/index.js';
import { LEAVES_FREE_BYTES } from '../../src/storage/space-budget.js';
import { type Fault, later } from './fault.js';
import type { SimMachine } from './member.js';
import type { Simulation } from './simulation.js';

const leaderOf = ({ machines }: Simulation): SimMachine | undefined =>
  machines.find(({ server }) => server?.isLeader);

const followerOf = ({ machines }: Simulation): SimMachine | undefined =>
  machines.find(({ server }) => server?.isLeader === false);

export const LOG_FAULTS = {
  "a follower has missed much, and the leader's disk hangs when it returns": {
    weight: 3,
    async strike(_, simulation, dice) {
      const [leader, follower] = [leaderOf(simulation), followerOf(simulation)];
      if (leader === undefined || follower === undefined) return;
      follower.kill();
      await simulation.clients.writeMuch(() => leader, dice.between(10, 40));
      if (simulation.areFaultsOver) return;
      const { disk } = leader;
      disk.hang();
      if (!follower.isInCare) follower.start();
      await simulation.scheduler.sleep(dice.between(1000, 4000));
      disk.unhang();
    },
  },
  'a follower has free space for a snapshot, but not for the log': {
    weight: 2,
    async strike(_, simulation, dice) {
      const [leader, follower] = [leaderOf(simulation), followerOf(simulation)];
      if (leader === undefined || follower === undefined) return;
      const { disk } = follower;
      disk.freeBytes = LEAVES_FREE_BYTES.deletion + dice.between(1, 2 ** 21);
      await simulation.clients.writeMuch(() => leader, dice.between(1, 20));
      await simulation.scheduler.sleep(dice.between(3000, 5000));
      later(simulation, dice, () => {
        disk.freeBytes = 1e12;
      });
    },
  },
  'it publishes its URLs as etcd 3.4 does': {
    weight: 2,
    async strike({ name, server }, simulation, dice) {
      const leader = leaderOf(simulation)?.server;
      if (server === undefined || leader === undefined) return;
      const { memberId } = server;
      const { term, raft } = leader;
      const clientURLs = [`http://${name}:${dice.between(1024, 65_535)}`];
      const path = `/0/members/${memberId.toString(16)}/attributes`;
      const entry = encodeLegacyPut(path, JSON.stringify({ name, clientURLs }), 0, 1);
      try {
        raft.driver.propose([entry]);
      } catch (error) {
        if (error instanceof ProposalDroppedError) return;
        throw error;
      }
      const index = raft.driver.lastIndex;
      const check = (): void => {
        const member = leader.cluster.member(memberId);
        // A later entry may have published others.
        if (leader.term !== term || leader.appliedIndex !== index || member === undefined) return;
        assert.deepEqual(member.clientUrls, clientURLs);
      };
      if (!raft.driver.isLogHandedOver) return;
      await simulation.when(
        () => leader.appliedIndex >= index,
        0,
        () => simulation.scheduler.after(0, check),
      );
    },
  },
} satisfies Readonly<Record<string, Fault>>;
