import type { Bias } from './scenario.js';

// Runs that go back to one sore point again and again: what takes several things in a row seldom happens otherwise.

/** A single member that loses power again and again. */
export const POWER_CUTS: Bias = {
  members: 1,
  steps: 5,
  stepMs: [20, 500],
  faults: { 'the machine loses power': 1, 'the machine loses power while it writes': 2 },
  writers: 3,
  longestPauseMs: 30,
  readers: [],
};

/** Members that need the leader's whole state, and do not get it in peace. */
export const SNAPSHOTS: Bias = {
  members: 3,
  steps: 3,
  stepMs: [200, 1000],
  faultMs: [1, 500],
  faults: { 'it has missed much, and is interrupted when it gets that': 1 },
  leaderPercent: 0,
  readers: [],
  server: { snapshotCount: 10, snapshotCatchupEntries: 1 },
};

/** Leaders that lose their followers, or their office. */
export const CUTS: Bias = {
  members: 3,
  steps: 3,
  stepMs: [500, 1500],
  faultMs: [500, 2000],
  faults: { 'the cluster falls into two parts': 1, 'nobody hears it': 1 },
  writers: 3,
  longestPauseMs: 50,
  readers: [],
  leaderPercent: 80,
  server: { electionTicks: 3, strictReconfigCheck: false },
};

/** Followers that answer long before their leader learns of the commit. */
export const FOLLOWERS_AHEAD: Bias = {
  ...CUTS,
  faults: { 'the network is slow': 1, 'messages get lost': 2 },
  writers: 8,
  server: { ...CUTS.server, followerCommits: true, fewerMessages: true },
};

/** Members that answer from memory while their leaders change, and then lose it. */
export const AHEAD_OF_DISKS: Bias = {
  ...CUTS,
  steps: 5,
  stepMs: [200, 3000],
  faults: {
    'the WAL hangs, and then the machine loses power': 4,
    'the disk of the WAL hangs': 2,
    'the disk hangs for longer than a request may take': 2,
    'the disk is slow': 2,
    'nobody hears it': 2,
    'it is to lead': 2,
    'the past is compacted': 1,
    'a guest joins': 1,
  },
  readers: ['watches of parts'],
  leaderPercent: 30,
  server: { ...CUTS.server, appliesAhead: true, stampsProposals: true },
};

/** Elections that are not over when those who vote begin anew. */
export const ELECTIONS: Bias = {
  members: 3,
  steps: 4,
  stepMs: [100, 500],
  faultMs: [100, 500],
  faults: {
    'it votes and restarts, while two others want to lead': 4,
    'nobody hears it': 1,
    'it is to lead': 1,
  },
  writers: 1,
  longestPauseMs: 200,
  readers: [],
  leaderPercent: 0,
  server: { electionTicks: 3 },
};

/** Leaders that lose their office while clients count on their leases. */
export const HANDOVERS: Bias = {
  members: 3,
  steps: 5,
  stepMs: [500, 3000],
  faultMs: [1000, 3000],
  faults: { 'the process stands still': 2, 'nobody hears it': 1, 'it is to lead': 1 },
  writers: 1,
  longestPauseMs: 200,
  readers: ['leases'],
  leases: 10,
  longestTtlSeconds: 5,
  leaderPercent: 100,
  server: { electionTicks: 3 },
};

/** Watchers that come and go, and do not always read. */
export const WATCHES: Bias = {
  members: 1,
  steps: 5,
  stepMs: [200, 2000],
  faults: { 'nothing happens': 1 },
  writers: 3,
  longestPauseMs: 50,
  readers: ['watches of parts'],
};

/** The same, and compactions overtake them. */
export const COMPACTIONS: Bias = {
  ...WATCHES,
  steps: 12,
  faults: { 'the past is compacted': 1 },
};

/** Members that get the leader's whole state while clients watch them. */
export const CUT_OFF: Bias = {
  members: 3,
  steps: 3,
  stepMs: [500, 2000],
  faultMs: [500, 2000],
  faults: { 'nobody hears it': 3, 'the past is compacted': 1 },
  writers: 4,
  longestPauseMs: 20,
  readers: ['second watcher', 'watches of parts'],
  server: {
    snapshotCount: 10,
    snapshotCatchupEntries: 1,
    compactionBatchLimit: 1,
    electionTicks: 3,
  },
};

/** Stores are damaged, little is in memory, and the log does not reach back to the beginning. */
export const DAMAGE: Bias = {
  members: 3,
  steps: 6,
  stepMs: [300, 2000],
  faultMs: [100, 1000],
  faults: {
    'a bit of its store turns over': 4,
    'a page of its store is zeroed': 2,
    'a table of its store is cut or missing': 1,
    'its store is gone': 2,
    'a merge loses records of its store': 3,
    'the machine loses power while it writes': 3,
    'nobody hears it': 2,
  },
  writers: 4,
  longestPauseMs: 20,
  readers: ['second watcher', 'watches of parts', 'lists'],
  server: {
    snapshotCount: 10,
    electionTicks: 3,
    backendCacheBytes: 0,
    scrubIntervalMs: 10_000,
    stateCheckIntervalMs: 3000,
  },
};

/** The log and the other files are damaged, and the store lags too far to show what the log has lost. */
export const DAMAGED_FILES: Bias = {
  members: 3,
  steps: 4,
  stepMs: [200, 1500],
  faultMs: [10, 500],
  faults: {
    'a bit of a file turns over': 1,
    'a page of a file is zeroed': 3,
    'a file is cut': 3,
    'a file is missing': 3,
    'the machine loses power while it writes': 1,
    'it votes and restarts, while two others want to lead': 1,
    'nobody hears it': 1,
  },
  writers: 3,
  longestPauseMs: 50,
  readers: [],
  server: { electionTicks: 3, backendBatchIntervalMs: 2000, backendBatchLimit: 10_000 },
};

/** Disks with hardly any free space. */
export const FULL_DISKS: Bias = {
  members: 3,
  steps: 3,
  stepMs: [3000, 8000],
  faultMs: [3000, 6000],
  faults: { 'its disk is short of space': 1 },
};

/** Followers that need the leader's disk or its snapshot while disks hang or are full. */
const STARVED: Bias = {
  members: 3,
  steps: 2,
  stepMs: [100, 500],
  faults: {
    "a follower has missed much, and the leader's disk hangs when it returns": 2,
    'a follower has free space for a snapshot, but not for the log': 2,
    'it publishes its URLs as etcd 3.4 does': 1,
  },
  writers: 1,
  longestPauseMs: 300,
  readers: [],
  limits: { 'peer-space.WAL_PATIENCE_MS': 1000 },
  server: { snapshotCount: 10, snapshotCatchupEntries: 1, walSegmentBytes: 4096, electionTicks: 3 },
};

/** A member that must stop, because a write to its WAL or its store has failed. */
const FAILED_WRITES: Bias = { ...POWER_CUTS, steps: 3, faults: { 'a write fails': 1 } };

/** Data of an etcd or of an earlier version is converted at a start. */
const CONVERSIONS: Bias = {
  ...POWER_CUTS,
  steps: 3,
  stepMs: [300, 800],
  faultMs: [1, 100],
  faults: {
    'it was an etcd, and is taken over': 2,
    'it was an earlier version, and is upgraded': 1,
  },
};

/** Lists from disk wait for their clients while a snapshot replaces the store. */
const SLOW_LISTS: Bias = {
  members: 3,
  steps: 2,
  stepMs: [300, 600],
  faults: { 'it gets a snapshot while it serves': 1 },
  writers: 1,
  longestPauseMs: 200,
  readers: ['whole KV API'],
  limits: { 'answer.MAX_LOADED_BYTES': 0 },
  server: { snapshotCount: 10, snapshotCatchupEntries: 1, backendCacheBytes: 0 },
};

/** Two members that turn to a slow witness at the same time. Not a theme: any run may have a witness. */
export const PAIRS: Bias = {
  members: 2,
  witness: 'kept',
  steps: 6,
  stepMs: [300, 2500],
  faultMs: [1500, 4000],
  faults: { 'nobody hears anybody': 1, 'the witness is slow': 1 },
  writers: 3,
  longestPauseMs: 50,
  readers: [],
  server: { electionTicks: 3 },
};

/** For runs with disasters: the next one strikes the member that has saved the cluster. */
export const AFTERSHOCKS: Bias = {
  steps: 4,
  leaderPercent: 90,
  faults: {
    'most disks are lost': 4,
    'its store is damaged, and the others are silent': 4,
    'its disk is lost, and the others are silent': 1,
    'all machines lose power': 1,
  },
  server: { snapshotCount: 1000, scrubIntervalMs: 1000 },
};

/** Watchers catch up in many turns, from a disk that fails, while compactions overtake them. */
export const LAGGING_WATCHERS: Bias = {
  members: 1,
  steps: 4,
  stepMs: [500, 1500],
  faultMs: [200, 800],
  faults: { 'its store cannot be read': 1, 'nothing happens': 1 },
  writers: 2,
  longestPauseMs: 60,
  readers: ['whole Watch API', 'quotas', 'users'],
  limits: {
    'catch-up.MAX_FAILURES': 3,
    'catch-up.RETRY_MS': 10,
    'defaults.SLICE_WORK': 1,
    'revision-ring.INITIAL_CAPACITY': 4,
    'revision-ring.MAX_CAPACITY': 16,
    'time-share.MAX_STEPS_PER_TURN': 1,
    'watch-outbox.MAX_BLOCK_BYTES': 1,
    'watch-outbox.MAX_WAITING_BYTES': 1,
  },
};

/** Leases get checkpoints and end in several turns, while their leaders change. */
export const LEASE_CHECKPOINTS: Bias = {
  ...HANDOVERS,
  steps: 3,
  stepMs: [500, 1500],
  faultMs: [500, 1500],
  faults: { 'it is to lead': 2, 'nobody hears it': 1, 'the process stands still': 1 },
  leaderPercent: 60,
  readers: ['lease holders'],
  server: { electionTicks: 3, leaseCheckpoints: true },
  limits: {
    'change.KEYS_PER_TURN': 2,
    'keep-alive-flood.KEEP_ALIVE_MS': 20,
    'lease-checkpoints.INTERVAL_MS': 500,
  },
};

/** More is committed than Raft hands over at once, with large entries in it, while further writes wait to be proposed. */
export const BACKLOGS: Bias = {
  members: 3,
  steps: 2,
  stepMs: [300, 600],
  faultMs: [150, 300],
  faults: { 'the disk is slow': 3, 'the process stands still': 1 },
  writers: 10,
  longestPauseMs: 30,
  readers: [],
  leaderPercent: 50,
  server: { electionTicks: 10, snapshotCount: 1000, maxUnappliedBytes: 2 ** 30 },
  limits: {
    'apply-queue.MAX_COMMITTED_BYTES': 200,
    'change.KEYS_PER_TURN': 1,
    'open-store.DEFAULT_MAX_UNFLUSHED_BYTES': 200,
    'raft-node.MAX_UNCOMMITTED_BYTES': 1000,
  },
};

/** Events are sent in many turns, and progress requests arrive between two of them. */
const BUSY_NOTIFIER: Bias = {
  ...WATCHES,
  steps: 2,
  stepMs: [500, 1000],
  writers: 8,
  longestPauseMs: 5,
  readers: ['second watcher', 'watches of parts', 'whole Watch API'],
  server: { compactionBatchLimit: 1000 },
  limits: { 'notifier.MAX_REVISIONS_AT_WORK': 1, 'notifier.WORK_PER_TURN': 1 },
};

/** Themes that need several small limits at once, which chance seldom brings together. */
export const SMALL_THEMES: readonly Bias[] = [
  LAGGING_WATCHERS,
  LEASE_CHECKPOINTS,
  BACKLOGS,
  BUSY_NOTIFIER,
];

/** Any of them may be the theme of a run. */
export const THEMES: readonly Bias[] = [
  POWER_CUTS,
  SNAPSHOTS,
  CUTS,
  AHEAD_OF_DISKS,
  ELECTIONS,
  HANDOVERS,
  WATCHES,
  COMPACTIONS,
  CUT_OFF,
  DAMAGE,
  DAMAGED_FILES,
  { ...FULL_DISKS, steps: 1, writers: 1, longestPauseMs: 300, readers: [] },
  STARVED,
  FAILED_WRITES,
  CONVERSIONS,
  SLOW_LISTS,
];
