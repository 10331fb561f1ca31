/** What two members with a witness must achieve, beyond the safety that any seed checks. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import type { WitnessStatus } from '../../src/server/index.js';
import { encodeRecord, KNOCK } from '../../src/server/services/witness/stored-record.js';
import type { SimMachine } from './member.js';
import { type Bias, scenarioOf } from './scenario.js';
import { Simulation } from './simulation.js';

const CALM: Bias = {
  members: 2,
  witness: 'kept',
  writers: 2,
  longestPauseMs: 400,
  readers: [],
  loadMs: 0,
  server: { electionTicks: 10, preVote: true, scrubIntervalMs: 0, stateCheckIntervalMs: 0 },
};
/** In virtual time, with the default election timeout. */
const FAILOVER_MS = 4000;

class Pair extends Simulation {
  constructor() {
    super({ seed: 2, scenario: scenarioOf(2, CALM), loggerOf: () => silentLogger });
  }

  static async ready(): Promise<Pair> {
    const pair = new Pair();
    await pair.recover();
    return pair;
  }

  /** The leader first. */
  get byRole(): [SimMachine, SimMachine] {
    const [one, other] = this.machines as [SimMachine, SimMachine];
    return one.server?.isLeader ? [one, other] : [other, one];
  }

  async until(holds: () => boolean, withinMs = 20_000): Promise<void> {
    const isReached = await this.scheduler.runUntil(() => {
      this.check();
      return holds();
    }, withinMs);
    assert.ok(isReached, this.describe());
  }

  async says(machine: SimMachine, state: WitnessStatus['state'], reason = /./): Promise<void> {
    await this.until(() => {
      const status = machine.server?.witness?.status;
      return status?.state === state && reason.test(status.reason);
    });
  }

  /** Waits until a member has applied a further write. */
  async writes({ server }: SimMachine, withinMs?: number): Promise<void> {
    assert.ok(server !== undefined);
    const { revision } = server.store;
    await this.until(() => server.store.revision > revision + 2, withinMs);
  }

  async end(): Promise<void> {
    await this.recover();
    await this.finish();
  }
}

describe('two members with a witness', () => {
  for (const [position, role] of ['leader', 'follower'].entries()) {
    for (const loss of ['power', 'disk'] as const) {
      it(`go on without the ${role}, which has lost its ${loss}`, async () => {
        const pair = await Pair.ready();
        const [lost, survivor] = position === 0 ? pair.byRole : pair.byRole.reverse();
        assert.ok(lost !== undefined && survivor !== undefined);
        if (loss === 'power') lost.losePower();
        else lost.disk.hang();
        await pair.until(() => survivor.server?.witness?.status.state === 'alone', FAILOVER_MS);
        await pair.writes(survivor);
        await pair.end();
      });
    }

    it(`both say so if only the ${role} cannot use it`, async () => {
      const pair = await Pair.ready();
      const [troubled, other] = position === 0 ? pair.byRole : pair.byRole.reverse();
      assert.ok(troubled !== undefined && other !== undefined);
      pair.witness.cutOff.add(troubled.name);
      await pair.says(troubled, 'unusable', /no answer/);
      await pair.says(other, 'unusable', /the other member cannot use the witness/);
      await pair.end();
    });

    it(`set it up anew if the ${role} has forgotten it, as an etcd does`, async () => {
      const pair = await Pair.ready();
      const { epoch = 0 } = pair.witness.record ?? {};
      const { cluster } = pair.byRole[position]?.server ?? assert.fail();
      for (const { witness: _, ...member } of cluster.members()) cluster.addMember(member);
      await pair.until(() => (pair.witness.record?.epoch ?? 0) > epoch);
      await pair.end();
    });
  }

  it('do not write it while both are well, and do without it then', async () => {
    const pair = await Pair.ready();
    const { length } = pair.witness.history;
    await pair.run(6000, undefined);
    pair.witness.isAway = true;
    const [leader, follower] = pair.byRole;
    leader.kill();
    leader.start();
    await pair.says(follower, 'unusable', /503/);
    await pair.writes(follower);
    assert.equal(pair.witness.history.length, length);
  });

  it('wait for the one that has run alone, and say what an operator can do', async () => {
    const pair = await Pair.ready();
    const [leader, follower] = pair.byRole;
    follower.kill();
    await pair.says(leader, 'alone');
    await pair.writes(leader);
    leader.kill();
    follower.start();
    await pair.says(follower, 'behind', /--force-new-cluster/);
    await pair.run(10_000, undefined);
    assert.equal(follower.server?.leaderId, 0n);
    await pair.end();
  });

  for (const [what, meddle] of Object.entries({
    emptied: ({ witness }: Pair) => witness.empty(),
    'replaced by an older record': ({ witness }: Pair) =>
      witness.put(witness.history[0]?.bytes ?? assert.fail()),
  })) {
    it(`set it up anew when it is ${what}`, async () => {
      const pair = await Pair.ready();
      const { epoch = 0 } = pair.witness.record ?? {};
      meddle(pair);
      await pair.says(pair.byRole[0], 'unusable');
      await pair.end();
      assert.ok((pair.witness.record?.epoch ?? 0) > epoch);
    });
  }

  it('do not begin one epoch after the other if it is emptied and takes no writes', async () => {
    const pair = await Pair.ready();
    const [leader] = pair.byRole;
    const epoch = (): number | undefined => leader.server?.cluster.witness?.epoch;
    const first = epoch();
    for (const { name } of pair.machines) pair.witness.mayOnlyRead.add(name);
    pair.witness.empty();
    await pair.until(() => epoch() !== first);
    const second = epoch();
    await pair.run(5000, undefined);
    assert.equal(epoch(), second);
    assert.equal(leader.server?.witness?.status.state, 'unusable');
    await pair.end();
  });

  it('say so if it takes no writes when one is lost, and go on when it does', async () => {
    const pair = await Pair.ready();
    const [leader, follower] = pair.byRole;
    pair.witness.mayOnlyRead.add(leader.name);
    follower.kill();
    await pair.says(leader, 'unusable');
    pair.witness.heal();
    await pair.says(leader, 'alone');
  });

  it('strike out the other again if an old record comes back while one runs alone', async () => {
    const pair = await Pair.ready();
    const [leader, follower] = pair.byRole;
    const listsBoth = pair.witness.history.at(-1)?.bytes ?? assert.fail();
    follower.kill();
    await pair.says(leader, 'alone');
    pair.witness.put(listsBoth);
    await pair.until(() => pair.witness.record?.members.length === 1);
    await pair.writes(leader);
  });

  it('leave the record of another cluster alone, although its ids are the same', async () => {
    const pair = await Pair.ready();
    const record = pair.witness.record ?? assert.fail();
    pair.witness.put(encodeRecord({ ...record, lineage: 'another' }));
    const [leader, follower] = pair.byRole;
    await pair.says(leader, 'unusable', /another cluster/);
    await pair.writes(leader);
    follower.kill();
    await pair.run(10_000, undefined);
    assert.equal(leader.server?.isLeader, false);
    assert.equal(pair.witness.record?.lineage, 'another');
  });

  it('advise nobody to force a new cluster if the record has an epoch that neither knows', async () => {
    const pair = await Pair.ready();
    const record = pair.witness.record ?? assert.fail();
    pair.witness.put(encodeRecord({ ...record, epoch: 1_000_000 }));
    const [leader, follower] = pair.byRole;
    await pair.says(leader, 'unusable', /before a restore/);
    await pair.says(follower, 'unusable');
  });

  for (const [what, change] of Object.entries({
    'the cluster before a restore': { lineage: 'another' },
    'a later state than the one that was forced': { epoch: 1_000_000 },
  })) {
    it(`take the place of ${what}, whose members cannot use it then`, async () => {
      const pair = await Pair.ready();
      const old = { ...(pair.witness.record ?? assert.fail()), ...change };
      pair.witness.put(encodeRecord(old));
      const [leader, follower] = pair.byRole;
      await pair.says(leader, 'unusable');
      await pair.says(follower, 'unusable');
      await pair.says(follower, 'ready');
      assert.notEqual(pair.witness.record?.lineage, old.lineage);
      leader.kill();
      await pair.says(follower, 'alone');
    });
  }

  it('leave the place to another cluster that answers their knock', async () => {
    const pair = await Pair.ready();
    const theirs = { ...(pair.witness.record ?? assert.fail()), lineage: 'another' };
    pair.witness.put(encodeRecord(theirs));
    await pair.until(() => pair.witness.record?.leader === KNOCK);
    assert.deepEqual(pair.witness.record, {
      ...theirs,
      leader: KNOCK,
      sequence: theirs.sequence + 1,
    });
    const answer = { ...theirs, sequence: theirs.sequence + 2 };
    pair.witness.put(encodeRecord(answer));
    await pair.run(15_000, undefined);
    assert.deepEqual(pair.witness.record, answer);
  });

  it('answer a knock, together and alone', async () => {
    const pair = await Pair.ready();
    const [leader, follower] = pair.byRole;
    for (const state of ['ready', 'alone'] as const) {
      await pair.says(leader, state);
      const record = pair.witness.record ?? assert.fail();
      pair.witness.put(encodeRecord({ ...record, leader: KNOCK, sequence: record.sequence + 1 }));
      await pair.until(() => pair.witness.record?.leader !== KNOCK, 6000);
      assert.deepEqual(pair.witness.record?.members, record.members);
      await pair.writes(leader);
      follower.kill();
    }
  });

  it('do not believe a record with a changed byte', async () => {
    const pair = await Pair.ready();
    const text = String(pair.witness.history.at(-1)?.bytes);
    pair.witness.put(Buffer.from(text.replace('"sequence":2', '"sequence":3')));
    await pair.says(pair.byRole[0], 'unusable', /cannot be read/);
  });

  it('switch it off when one runs without it', async () => {
    const pair = await Pair.ready();
    const [leader, follower] = pair.byRole;
    follower.hasWitness = false;
    follower.kill();
    follower.start();
    await pair.says(leader, 'unused', /runs without --witness-url/);
    await pair.until(() => pair.witness.record?.members.length === 0);
    await pair.end();
  });

  it('refuse a service that ignores conditions', async () => {
    const pair = new Pair();
    pair.witness.ignoresConditions = true;
    await pair.until(() => pair.machines.every(({ isAlive }) => !isAlive));
    assert.ok(pair.machines.every(({ hasServed }) => !hasServed));
  });
});
