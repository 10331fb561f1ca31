/** Bugs of what members agree on, and with whom. */
import { ClusterQueries } from '../../../src/peer/index.js';
import { RaftCore } from '../../../src/raft/core.js';
import { type Message, MessageType, RawNode } from '../../../src/raft/index.js';
import { ProgressTracker } from '../../../src/raft/tracker/tracker.js';
import {
  LinearizableReads,
  type ReadCallback,
} from '../../../src/server/replication/linearizable-reads.js';
import { Wal } from '../../../src/storage/wal/index.js';
import { Operator } from '../operator.js';
import { CUT_OFF, CUTS, ELECTIONS, FOLLOWERS_AHEAD } from '../themes.js';
import { all, instead, type Plant, type PlantedBug } from './plant.js';

const { append } = Wal.prototype;
const { members } = ClusterQueries.prototype;
const { step, readIndex, ready } = RawNode.prototype;
const { isOnlyVoter } = ProgressTracker.prototype;
const { send } = RaftCore.prototype;
const { wait } = LinearizableReads.prototype;

/** Reads that come while a question is out are answered with it, though writes were acknowledged since. */
const readsJoinOldQuestions = (): (() => void) => {
  const joined = new WeakMap<LinearizableReads, ReadCallback[]>();
  return instead(LinearizableReads.prototype, 'wait', {
    value(this: LinearizableReads, callback: ReadCallback) {
      const others = joined.get(this);
      if (others !== undefined) {
        others.push(callback);
        return;
      }
      const callbacks = [callback];
      joined.set(this, callbacks);
      wait.call(this, (error) => {
        joined.delete(this);
        for (const each of callbacks) each(error);
      });
    },
  })();
};

/** Reports each message before Raft handles it, and `undefined` afterwards. */
const duringStep = (report: (message: Message | undefined, node: RawNode) => void): Plant =>
  instead(RawNode.prototype, 'step', {
    value(this: RawNode, message: Message) {
      report(message, this);
      try {
        step.call(this, message);
      } finally {
        report(undefined, this);
      }
    },
  });

/** A follower accepts every append without entries in silence, although a probing leader may wait. */
const emptyAppendsGetNoAnswer = (): (() => void) => {
  let isEmptyAppend = false;
  return all(
    duringStep((message) => {
      isEmptyAppend = message?.type === MessageType.append && message.entries.length === 0;
    }),
    instead(RaftCore.prototype, 'send', {
      value(this: RaftCore, fields: Parameters<typeof send>[0]) {
        const isLeftOut = isEmptyAppend && fields.index !== undefined && fields.reject !== true;
        if (!isLeftOut) send.call(this, fields);
      },
    }),
  )();
};

/** The leader takes a stamp for its own later reads too, although the follower may have moved on since. */
const stampsConfirmOtherReads = (): (() => void) => {
  const stamps = new WeakMap<RawNode, number>();
  let isConfirmed = false;
  return all(
    duringStep((message, node) => {
      if (message?.type === MessageType.readIndex) stamps.set(node, message.logTerm);
    }),
    instead(RawNode.prototype, 'readIndex', {
      value(this: RawNode, context: Uint8Array) {
        isConfirmed = stamps.get(this) === this.term;
        readIndex.call(this, context);
        isConfirmed = false;
      },
    }),
    instead(ProgressTracker.prototype, 'isOnlyVoter', {
      value(this: ProgressTracker, id: bigint) {
        return isConfirmed || isOnlyVoter.call(this, id);
      },
    }),
  )();
};

const readsEndAtCommitIndex = instead(RawNode.prototype, 'ready', {
  value(this: RawNode) {
    const work = ready.call(this);
    if (!this.isLeader) return work;
    const readStates = work.readStates.map((read) => ({ ...read, index: this.committedIndex }));
    return { ...work, readStates };
  },
});

export const RAFT_BUGS: Readonly<Record<string, PlantedBug>> = {
  'a vote is forgotten': {
    plant: instead(Wal.prototype, 'append', {
      value(this: Wal, ...[state, entries, done]: Parameters<typeof append>) {
        append.call(this, state && { ...state, vote: 0n }, entries, done);
      },
    }),
    bias: ELECTIONS,
  },
  'an entry is committed that only its leader has': {
    plant: instead(ProgressTracker.prototype, 'committedIndex', {
      value(this: ProgressTracker) {
        return Math.max(...[...this.progress.values()].map(({ match }) => match));
      },
    }),
    bias: CUTS,
  },
  'reads ask no quorum': {
    plant: instead(LinearizableReads.prototype, 'wait', {
      value: (callback: ReadCallback) => queueMicrotask(() => callback(null)),
    }),
    bias: CUTS,
  },
  'reads are answered with what was asked before them': {
    plant: readsJoinOldQuestions,
    bias: { ...CUTS, faults: { 'the network is slow': 1 }, writers: 8, longestPauseMs: 20 },
  },
  'a follower leaves out an answer for which its leader waits': {
    plant: emptyAppendsGetNoAnswer,
    bias: {
      ...CUT_OFF,
      server: { ...CUT_OFF.server, logMemoryBytes: 1, snapshotCount: 1000 },
    },
  },
  "a follower's read request confirms the leader's later reads too": {
    plant: stampsConfirmOtherReads,
    bias: {
      ...CUTS,
      faults: { 'the process stands still': 1 },
      writers: 12,
      longestPauseMs: 600,
      leaderPercent: 100,
      server: { ...CUTS.server, fewerMessages: true },
    },
  },
  'a read overlooks what a follower has committed': {
    plant: readsEndAtCommitIndex,
    bias: FOLLOWERS_AHEAD,
  },
  'a follower commits by itself among five voters': {
    plant: instead(ProgressTracker.prototype, 'isQuorumOfTwo', { value: () => true }),
    bias: {
      ...FOLLOWERS_AHEAD,
      members: 5,
      faults: { 'the cluster falls into two parts': 1 },
      server: { ...FOLLOWERS_AHEAD.server, fewerMessages: false },
    },
  },
  'learners count for the quorum': {
    plant: instead(ProgressTracker.prototype, 'committedIndex', {
      value(this: ProgressTracker) {
        const voters = this.ordered.filter(({ isLearner }) => !isLearner).length;
        const matches = this.ordered.map(({ match }) => match).sort((a, b) => b - a);
        return matches[Math.floor(voters / 2)];
      },
    }),
    bias: {
      ...CUTS,
      steps: 5,
      faults: { 'a guest joins': 1, 'the cluster falls into two parts': 1 },
      writers: 2,
      longestPauseMs: 100,
    },
  },
  'a member whose disk was lost comes back under its old id': {
    plant: all(
      instead(Operator.prototype, 'remove', { value: async () => {} }),
      instead(ClusterQueries.prototype, 'members', {
        async value(this: ClusterQueries, url: string) {
          const cluster = await members.call(this, url);
          // The others would tell that it has served before.
          const forgotten = cluster.members.map((member) => ({ ...member, clientUrls: [] }));
          return { ...cluster, members: forgotten };
        },
      }),
    ),
    bias: {
      ...CUTS,
      faults: { 'nobody hears it': 1, 'the machine is lost, and replaced': 1 },
      stepMs: [50, 1000],
      leaderPercent: 20,
    },
  },
};
