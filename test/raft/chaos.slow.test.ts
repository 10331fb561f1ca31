import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from '../support/fast-check.js';
import { isLong, sized } from '../support/size.js';
import { Chaos, type ChaosPlan } from './support/chaos.js';

/**
 * Whole groups through lost, doubled, late and reordered messages, partitions, crashes that lose
 * writes, snapshots and changes of membership. After every Ready the safety properties are checked
 * (support/safety.ts), and in the end the group must recover.
 */

const seedText = process.env.KVORUM_TEST_SEED;
const parameters = {
  numRuns: sized({ quick: 40, full: 200, long: 5000 }),
  // The short run is the same every time; the long one looks for new trouble.
  ...(seedText === undefined ? (isLong ? {} : { seed: 1917 }) : { seed: Number(seedText) }),
  ...(isLong ? { interruptAfterTimeLimit: 90_000 } : {}),
};

const raft = fc.record({
  asyncStorageWrites: fc.boolean(),
  stampsProposals: fc.boolean(),
  appliesAhead: fc.constantFrom(true, true, false),
  usesLateSnapshots: fc.constantFrom(true, true, false),
  preVote: fc.boolean(),
  checkQuorum: fc.boolean(),
  stepDownOnRemoval: fc.boolean(),
  electionTicks: fc.constantFrom(3, 5, 10),
  maxMessageSizeBytes: fc.constantFrom(0, 50, 200, 1_000_000),
  maxInflightMessages: fc.constantFrom(1, 2, 5, 512),
  maxCommittedSizeBytes: fc.constantFrom(1, 60, 1_000_000),
  maxUncommittedSizeBytes: fc.constantFrom(100, 1_000_000),
});

/** Most members have an option. The others talk as an etcd does. */
const hasOption = fc.array(fc.constantFrom(true, true, true, false), {
  minLength: 7,
  maxLength: 7,
});

const tape = (length: number) =>
  fc.array(fc.nat(0xffff_ffff), { minLength: length / 2, maxLength: length, size: 'max' });

function check(name: string, plan: fc.Arbitrary<ChaosPlan>, { minFollowerCommits = 0 } = {}): void {
  test(name, async (t) => {
    let followerCommits = 0;
    await fc.assert(
      fc.property(plan, (chosen) => {
        const chaos = new Chaos(chosen);
        chaos.run();
        chaos.recover();
        followerCommits += chaos.cluster.checker.followerCommits;
      }),
      parameters,
    );
    t.diagnostic(`${followerCommits} times a follower committed first`);
    assert.ok(followerCommits >= minFollowerCommits);
  });
}

const steps = tape(2000);

check(
  'three to seven members survive a bad network',
  fc.record({
    members: fc.integer({ min: 3, max: 7 }),
    spares: fc.constant(0),
    raft,
    fewerMessages: hasOption,
    followerCommits: hasOption,
    crashes: fc.constant(0),
    partitions: fc.constantFrom(0, 5, 20),
    changes: fc.constant(0),
    steps,
  }),
);

check(
  'crashes lose nothing that was acknowledged',
  fc.record({
    members: fc.integer({ min: 1, max: 5 }),
    spares: fc.constant(0),
    raft,
    fewerMessages: hasOption,
    followerCommits: hasOption,
    crashes: fc.constantFrom(5, 20, 60),
    partitions: fc.constantFrom(0, 5, 20),
    changes: fc.constant(0),
    steps,
  }),
);

check(
  'membership changes, simple and joint, in the middle of everything',
  fc.record({
    members: fc.integer({ min: 1, max: 4 }),
    spares: fc.integer({ min: 0, max: 3 }),
    raft,
    fewerMessages: hasOption,
    followerCommits: hasOption,
    crashes: fc.constantFrom(0, 10),
    partitions: fc.constantFrom(0, 5),
    changes: fc.constantFrom(20, 60),
    steps,
  }),
);

check(
  'followers that commit by themselves lose nothing, and no read misses it',
  fc.record({
    members: fc.constantFrom(2, 3, 3),
    spares: fc.integer({ min: 0, max: 1 }),
    raft,
    fewerMessages: hasOption,
    followerCommits: hasOption,
    crashes: fc.constantFrom(0, 5, 20),
    partitions: fc.constantFrom(0, 5),
    changes: fc.constantFrom(0, 0, 5),
    steps,
  }),
  { minFollowerCommits: 20 },
);
