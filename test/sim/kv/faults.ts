/** Faults that matter only beside the client of the whole KV API. Other runs do not have them. */

import { Slice } from '../../../src/mvcc/index.js';
import {
  DowngradeRequest_DowngradeAction as Action,
  Maintenance,
} from '../../../src/proto/generated/etcdserverpb.js';
import { LEAVES_FREE_BYTES } from '../../../src/storage/space-budget.js';
import { SimClient } from '../client.js';
import { type Fault, startLater } from '../fault.js';
import type { SimMachine } from '../member.js';
import type { Simulation } from '../simulation.js';
import { loseRecordsOf } from '../store-changes.js';
import { WAY_MS } from '../stream.js';
import { LASTING_KEY } from './keys.js';

const CANCEL_AGAIN_MS = 1000;
const LONGEST_ENTRY_WAIT_MS = 1000;
const LONGEST_WAIT_MS = 3000;
const PLENTY_OF_WORK = 100;
const SHORT_LOG_ENTRIES = 20;
const SMALL_CACHE_BYTES = 1000;
const SNAPSHOT_WAIT_MS = 1000;
/** Some requests of clients arrive in this time. */
const SETTLE_MS = 200;
/** A member measures its disk once in a second. */
const NO_SPACE_MS = 1500;

export const KV_FAULTS = {
  'it ends while it applies a large entry': {
    weight: 0,
    async strike(given, simulation, dice) {
      const end = dice.weighted({ stop: 3, kill: 1, losePower: 1 });
      // A leader that is told to stop hands over first, and the entry is done by then.
      const follower = simulation.machines.find(({ server }) => server?.isLeader === false);
      const machine = end === 'stop' ? (follower ?? given) : given;
      const { process, server } = machine;
      if (server === undefined) return;
      const { backend } = server;
      void simulation.clients.kvClient?.fillAt(machine);
      await simulation.asSoonAs(() => backend.isBusy && !backend.isFull, LONGEST_ENTRY_WAIT_MS);
      if (simulation.areFaultsOver || machine.process !== process || machine.isInCare) return;
      void machine[end]();
      startLater(simulation, dice, machine);
    },
  },
  // A list of its old state waits for its client meanwhile, and a compaction then waits for that list.
  'it gets a snapshot while it serves': {
    weight: 0,
    async strike(machine, simulation) {
      const { machines, network, clients, scheduler } = simulation;
      const leader = machines.find(({ server }) => server?.isLeader);
      const follower = machine === leader ? machines.find((each) => each !== leader) : machine;
      if (leader === undefined || follower === undefined) return;
      await clients.kvClient?.fillAt(follower);
      if (simulation.areFaultsOver) return;
      network.cut(leader.name, follower.name);
      const { snapshotCount, snapshotCatchupEntries } = leader.options;
      const writing = clients.writeMuch(() => leader, snapshotCount + snapshotCatchupEntries + 1);
      await Promise.race([writing, scheduler.sleep(LONGEST_WAIT_MS)]);
      clients.kvClient?.readSlowlyAt(follower, LONGEST_WAIT_MS);
      await scheduler.sleep(SETTLE_MS);
      network.healAll();
      await simulation.asSoonAs(
        () => follower.server?.store.isReadable === false,
        SNAPSHOT_WAIT_MS,
      );
      await scheduler.sleep(SETTLE_MS);
      clients.kvClient?.compactAt(leader);
    },
  },
  // The read follows at once and needs the disk. A comparison that came first would stop all writes with an alarm.
  'its store loses a record that a client then reads': {
    weight: 0,
    strike(machine, simulation) {
      const { process, server, service } = machine;
      if (server === undefined || service === undefined) return;
      process?.later(WAY_MS, () => {
        const { store, isLearner, isOutOfService } = server;
        if (simulation.areFaultsOver || !simulation.canLose(machine)) return;
        if (isLearner || isOutOfService || !store.isReadable) return;
        const cursor = store.openCursor(LASTING_KEY, '', store, new Slice(PLENTY_OF_WORK));
        if (cursor.next() && !cursor.isInMemory) loseRecordsOf(machine, cursor.modRevision);
      });
      simulation.clients.kvClient?.readLastingKeyAt(machine);
    },
  },
  'its memory is used up until it raises an alarm': {
    weight: 0,
    async strike(machine, simulation) {
      if (machine.isInCare) return;
      machine.isShortOfMemory = true;
      machine.kill();
      machine.start();
      await simulation.asSoonAs(() => machine.service !== undefined, LONGEST_WAIT_MS);
      void simulation.clients.writeMuch(() => machine, 1);
      await simulation.asSoonAs(() => machine.server?.alarms.areRaised === true, LONGEST_WAIT_MS);
      await simulation.scheduler.sleep(SETTLE_MS);
      if (simulation.areFaultsOver || machine.isInCare) return;
      machine.isShortOfMemory = false;
      machine.kill();
      machine.start();
    },
  },
  // It then frees what it can, and weighs each write before it takes it.
  'its disk has no free space to spare': {
    weight: 0,
    async strike({ disk }, { scheduler }, dice) {
      disk.freeBytes =
        LEAVES_FREE_BYTES[dice.oneOf(['put', 'deletion'] as const)] + dice.between(1, 20_000);
      await scheduler.sleep(NO_SPACE_MS);
      disk.freeBytes = 1e12;
    },
  },
  // Members then refuse some transactions before they propose them (src/api/kv/older-members.ts).
  'a downgrade begins, and is cancelled': {
    weight: 0,
    async strike(machine, simulation, dice) {
      const { machines, scheduler } = simulation;
      const ask = (at: SimMachine, action: Action): Promise<unknown> =>
        new SimClient(at, scheduler).call(Maintenance.methods.downgrade, {
          action,
          version: '3.6',
        });
      // As in etcd, no member can join while a downgrade waits to lower the cluster's version.
      const cancel = (at: SimMachine): void => {
        const next = machines[(machines.indexOf(at) + 1) % machines.length] ?? at;
        ask(at, Action.CANCEL).catch(() => scheduler.after(CANCEL_AGAIN_MS, () => cancel(next)));
      };
      // A new cluster has no version yet.
      await simulation.asSoonAs(() => machine.server?.cluster.version === '3.7.0', LONGEST_WAIT_MS);
      if (simulation.areFaultsOver) return;
      ask(machine, Action.ENABLE).catch(() => {});
      await simulation.asSoonAs(() => machine.server?.cluster.version === '3.6.0', LONGEST_WAIT_MS);
      await scheduler.sleep(SETTLE_MS + dice.exponential(simulation.scenario.faultMs));
      cancel(machine);
    },
  },
} satisfies Readonly<Record<string, Fault>>;

export function kvWeights({
  scenario,
}: Simulation): Partial<Record<keyof typeof KV_FAULTS, number>> {
  if (!scenario.readers.includes('whole KV API')) return {};
  const { members, hasDisasters, server: options = {} } = scenario;
  const { snapshotCount = 0, snapshotCatchupEntries = 0, backendCacheBytes = 0 } = options;
  const hasShortLog = members > 2 && snapshotCount + snapshotCatchupEntries <= SHORT_LOG_ENTRIES;
  const readsFromDisk = members > 2 && !hasDisasters && backendCacheBytes <= SMALL_CACHE_BYTES;
  return {
    'it gets a snapshot while it serves': hasShortLog ? 120 : 0,
    'its store loses a record that a client then reads': readsFromDisk ? 120 : 0,
    'it ends while it applies a large entry': scenario.limits?.['change.KEYS_PER_TURN'] ? 200 : 0,
    'its memory is used up until it raises an alarm': 30,
    'its disk has no free space to spare': 35,
    'a downgrade begins, and is cancelled': 40,
  };
}
