import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ConfChangeTransition } from '../../src/raft/confchange/types.js';
import {
  ConfChangeType,
  createMessage,
  EMPTY_BYTES,
  type Message,
  MessageType,
  type NodeId,
} from '../../src/raft/index.js';
import type { MessageFields } from '../../src/raft/messages.js';
import { ProgressState } from '../../src/raft/tracker/progress.js';
import { Cluster, type ClusterOptions } from './support/cluster.js';
import { bytes, entry, LoneNode, type LoneNodeOptions } from './support/lone-node.js';

const raft = { fewerMessages: true };
const { append, appendResponse, heartbeat, readIndex, readIndexResponse } = MessageType;

/** A cluster that member 1 leads. */
function led(options: Partial<ClusterOptions> = {}): Cluster {
  const cluster = new Cluster({ members: 3, ...options, raft: { ...raft, ...options.raft } });
  cluster.elect(1);
  return cluster;
}

/** The types of all messages between members during `act`. */
function traffic(cluster: Cluster, act: () => void): MessageType[] {
  const types: MessageType[] = [];
  cluster.loses = ({ type }) => {
    types.push(type);
    return false;
  };
  act();
  cluster.settle();
  cluster.heal();
  return types;
}

const typesOf = (messages: readonly Message[]): MessageType[] => messages.map(({ type }) => type);
const progressOf = (cluster: Cluster, id: NodeId) =>
  cluster.member(1).node.status().progress.get(id);

describe('an append that only commits', () => {
  /** A follower of member 2 that has acknowledged entries 1 and 2 in term 1. */
  function follower(options: LoneNodeOptions = { raft }): LoneNode {
    const node = new LoneNode(options);
    node.step({ type: append, from: 2n, term: 1, entries: [entry(1, 1), entry(1, 2)] });
    return node;
  }

  const COMMIT = { type: append, from: 2n, term: 1, index: 2, logTerm: 1, commit: 2 };
  const answers = (node: LoneNode, fields: MessageFields = COMMIT): number[] =>
    node.step(fields).map(({ index }) => index);

  it('takes effect without an answer', () => {
    const node = follower();
    assert.deepEqual(answers(node), []);
    assert.equal(node.applied.length, 2);
  });

  it('is answered without the option', () => {
    assert.deepEqual(answers(follower({})), [2]);
  });

  it('is answered if it commits nothing new', () => {
    const node = follower();
    node.step(COMMIT);
    assert.deepEqual(answers(node), [2]);
  });

  it('is answered if it names another position, or brings entries', () => {
    assert.deepEqual(answers(follower(), { ...COMMIT, index: 1 }), [1]);
    assert.deepEqual(answers(follower(), { ...COMMIT, index: 1, entries: [entry(1, 2)] }), [2]);
  });

  it('is rejected if the log does not match', () => {
    const node = follower();
    const [answer] = node.step({ ...COMMIT, index: 3, commit: 3 });
    assert.deepEqual([answer?.reject, node.raw.committedIndex], [true, 0]);
  });

  it('is answered once after a heartbeat', () => {
    const node = follower();
    node.step({ type: heartbeat, from: 2n, term: 1 });
    assert.deepEqual(answers(node, { ...COMMIT, commit: 1 }), [2]);
    assert.deepEqual(answers(node), []);
  });

  it('is answered in a new term, also to the same leader', () => {
    assert.deepEqual(answers(follower(), { ...COMMIT, term: 2 }), [2]);
    assert.deepEqual(answers(follower(), { ...COMMIT, term: 2, from: 3n }), [2]);
  });

  it('is answered after a restart', () => {
    const node = new LoneNode({ raft, terms: [1, 1], hardState: { term: 1, vote: 0n, commit: 0 } });
    assert.deepEqual(answers(node), [2]);
  });

  it('saves one answer of each follower and learner that has the option', () => {
    const answersToWrite = (fewerMessages: boolean[]): number => {
      const cluster = led({ members: 4, voters: 3, learners: 1, fewerMessages });
      const types = traffic(cluster, () => cluster.propose(1, 'a'));
      for (const { applied } of cluster.members) assert.equal(applied.at(-1), 'a');
      return types.filter((type) => type === appendResponse).length;
    };
    assert.equal(answersToWrite([false, false, false, false]), 6);
    assert.equal(answersToWrite([true, true, false, false]), 5);
    assert.equal(answersToWrite([false, true, true, true]), 3);
  });

  for (const leaderHasOption of [true, false]) {
    describe(`from a leader ${leaderHasOption ? 'with' : 'without'} the option`, () => {
      /** Member 3 has the entry `a`, but its acknowledgement is lost. */
      function afterLostAnswer(options: ClusterOptions['raft'] = {}): Cluster {
        const cluster = led({ raft: options, fewerMessages: [leaderHasOption] });
        cluster.loses = ({ from }) => from === 3n;
        cluster.propose(1, 'a');
        cluster.heal();
        assert.equal(progressOf(cluster, 3n)?.match, cluster.member(1).node.lastIndex - 1);
        return cluster;
      }

      it('lets one heartbeat replace a lost acknowledgement', () => {
        const cluster = afterLostAnswer();
        cluster.tick(1, 1);
        assert.equal(progressOf(cluster, 3n)?.match, cluster.member(1).node.lastIndex);
      });

      it('lets one heartbeat open a full window', () => {
        const cluster = afterLostAnswer({ maxInflightMessages: 1 });
        cluster.propose(1, 'b');
        assert.equal(cluster.member(3).applied.includes('a'), false);
        cluster.tick(1, 1);
        assert.deepEqual(cluster.member(3).applied.slice(-2), ['a', 'b']);
      });

      it('lets one heartbeat end a probe', () => {
        const cluster = led({ fewerMessages: [leaderHasOption] });
        cluster.loses = ({ to, type, entries }) =>
          to === 3n && type === append && entries.length === 0;
        cluster.propose(1, 'a');
        cluster.member(1).node.reportUnreachable(3n);
        cluster.heal();
        assert.equal(progressOf(cluster, 3n)?.state, ProgressState.probe);
        cluster.tick(1, 1);
        assert.equal(progressOf(cluster, 3n)?.state, ProgressState.replicate);
      });

      it('does not delay a transfer to a member whose acknowledgement was lost', () => {
        const cluster = afterLostAnswer();
        cluster.member(1).node.transferLeader(3n);
        cluster.settle();
        assert.equal(cluster.leader?.id, 3n);
      });

      it('does not delay the entries after a snapshot', () => {
        const cluster = led({ fewerMessages: [leaderHasOption] });
        cluster.partition([1, 2]);
        cluster.propose(1, 'a', 'b');
        cluster.member(1).compact(0);
        cluster.propose(1, 'c');
        cluster.heal();
        assert.ok(traffic(cluster, () => cluster.tick(1, 1)).includes(MessageType.snapshot));
        cluster.propose(1, 'd');
        assert.equal(cluster.member(3).applied.at(-1), 'd');
      });
    });
  }
});

describe("a follower's read request", () => {
  const AT_ONCE = [readIndex, readIndexResponse];

  /** Whether the read needs no heartbeat. It must be answered in either case. */
  function isAnsweredAtOnce(cluster: Cluster, id: number): boolean {
    let name = '';
    const types = traffic(cluster, () => {
      name = cluster.read(id);
    });
    assert.equal(cluster.answerOf(id, name), cluster.member(1).node.committedIndex);
    return types.join() === AT_ONCE.join();
  }

  /** The leader of term 2, with entry 1 committed. */
  function leader(): LoneNode {
    const node = new LoneNode({ raft, hardState: { term: 1, vote: 0n, commit: 0 } });
    node.becomeLeader();
    node.ack(2n, 1);
    node.ack(3n, 1);
    return node;
  }

  const REQUEST = { type: readIndex, from: 2n, logTerm: 2, entries: [entry(0, 0, 'read')] };

  function change(cluster: Cluster, added: NodeId[], removed: NodeId[]): void {
    const changes = [
      ...added.map((nodeId) => ({ type: ConfChangeType.addNode, nodeId })),
      ...removed.map((nodeId) => ({ type: ConfChangeType.removeNode, nodeId })),
    ];
    const { auto, jointExplicit } = ConfChangeTransition;
    const transition = changes.length > 1 ? jointExplicit : auto;
    cluster.member(1).node.proposeConfChange({ transition, changes, context: EMPTY_BYTES });
    cluster.settle();
  }

  it('makes the quorum among two or three voters, but not among more', () => {
    const atOnce = [2, 3, 4, 5].map((members) => isAnsweredAtOnce(led({ members }), 2));
    assert.deepEqual(atOnce, [true, true, false, false]);
  });

  it('does not count from a learner, and learners do not raise the quorum', () => {
    const cluster = led({ members: 5, voters: 3, learners: 2 });
    assert.deepEqual([isAnsweredAtOnce(cluster, 4), isAnsweredAtOnce(cluster, 3)], [false, true]);
  });

  it('must make a majority in both halves of a joint configuration', () => {
    const cluster = led({ members: 4, voters: 3, learners: 1 });
    change(cluster, [4n], [3n]);
    const atOnce = [2, 3, 4].map((id) => isAnsweredAtOnce(cluster, id));
    assert.deepEqual(atOnce, [true, false, false]);
  });

  it('makes no quorum with a leader that was removed', () => {
    const cluster = led();
    change(cluster, [], [1n]);
    const types = traffic(cluster, () => cluster.read(2));
    assert.deepEqual(types.slice(0, 3), [readIndex, heartbeat, heartbeat]);
  });

  it('takes a round of heartbeats unless both have the option', () => {
    assert.equal(isAnsweredAtOnce(led({ fewerMessages: [true, false] }), 2), false);
    assert.equal(isAnsweredAtOnce(led({ fewerMessages: [false, true] }), 2), false);
  });

  it('has the term in logTerm, and none in term', () => {
    const node = new LoneNode({ raft });
    node.step({ type: heartbeat, from: 2n, term: 7 });
    node.raw.readIndex(bytes('read'));
    const [request] = node.sent();
    assert.deepEqual([request?.from, request?.term, request?.logTerm], [1n, 0, 7]);
  });

  it('loses its stamp when it is forwarded, also by the member at which it began', () => {
    const node = new LoneNode({ raft });
    node.step({ type: heartbeat, from: 3n, term: 7 });
    for (const from of [2n, 1n]) {
      const [request] = node.step({ ...REQUEST, from, logTerm: 7 });
      assert.deepEqual([request?.to, request?.from, request?.logTerm], [3n, from, 0]);
    }
  });

  it("counts only with the leader's own term, and from a member", () => {
    assert.deepEqual(typesOf(leader().step(REQUEST)), [readIndexResponse]);
    for (const other of [
      { logTerm: 0 },
      { logTerm: 1 },
      { logTerm: 3 },
      { from: 9n },
      { from: 1n },
    ]) {
      const node = leader();
      assert.deepEqual(typesOf(node.step({ ...REQUEST, ...other })), [heartbeat, heartbeat]);
      assert.deepEqual(node.readStates, []);
    }
  });

  it('confirms no other read, which may have begun after it was sent', () => {
    const node = leader();
    node.raw.readIndex(bytes('own'));
    node.raw.step(createMessage({ ...REQUEST, to: 1n, from: 3n, logTerm: 0 }));
    node.sent();
    const sent = node.step(REQUEST).map(({ type, to }) => [type, to]);
    assert.deepEqual([sent, node.readStates], [[[readIndexResponse, 2n]], []]);
  });

  it('waits for the first commit of the term', () => {
    const node = new LoneNode({ raft, terms: [1], hardState: { term: 1, vote: 0n, commit: 0 } });
    node.becomeLeader();
    node.ack(2n, 1);
    assert.deepEqual(node.step(REQUEST), []);
    const answer = node.ack(2n, 2).find(({ type }) => type === readIndexResponse);
    assert.equal(answer?.index, 2);
  });

  it('brings entries to a follower that is probed, without a tick', () => {
    const cluster = led();
    cluster.partition([1, 2]);
    cluster.propose(1, 'a');
    cluster.member(1).node.reportUnreachable(3n);
    cluster.heal();
    assert.equal(isAnsweredAtOnce(cluster, 3), false);
    assert.equal(cluster.member(3).applied.at(-1), 'a');
  });

  it('is not answered by a former leader that keeps one of four followers', () => {
    const cluster = led({ members: 5 });
    cluster.partition([1, 2], [3, 4, 5]);
    cluster.elect(3);
    cluster.propose(3, 'a');
    const name = cluster.read(2);
    cluster.settle();
    assert.equal(cluster.answerOf(2, name), undefined);
  });
});
