import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ConfChangeTransition } from '../../src/raft/confchange/types.js';
import {
  ConfChangeType,
  EMPTY_BYTES,
  type Message,
  MessageType,
  type NodeId,
} from '../../src/raft/index.js';
import { Cluster, type ClusterOptions } from './support/cluster.js';
import { bytes, entry, LoneNode } from './support/lone-node.js';

const raft = { followerCommits: true, fewerMessages: true };
const { append, appendResponse, heartbeat } = MessageType;

/** A cluster that member 1 leads. */
function led(options: Partial<ClusterOptions> = {}): Cluster {
  const cluster = new Cluster({
    members: 3,
    raft: { ...raft, asyncStorageWrites: true },
    ...options,
  });
  cluster.elect(1);
  cluster.tick(1, 1);
  return cluster;
}

const isAck = ({ type, to }: Message): boolean => type === appendResponse && to === 1n;
const isAnnouncement = ({ type, from }: Message): boolean => type === appendResponse && from === 1n;
const isCommitOnly = ({ type, entries }: Message): boolean =>
  type === append && entries.length === 0;

/** The members that have applied an entry. */
const appliers = ({ members }: Cluster, text: string): number[] =>
  members.filter(({ applied }) => applied.includes(text)).map(({ id }) => Number(id));

/** Proposes at a member, while no acknowledgement reaches the leader. */
function commitsByItself(cluster: Cluster, id: number): boolean {
  cluster.loses = isAck;
  cluster.propose(id, `from ${id}`);
  return appliers(cluster, `from ${id}`).includes(id);
}

/** Collects the receivers of such messages from now on. Nothing is lost. */
function receivers(cluster: Cluster, isWanted: (message: Message) => boolean): NodeId[] {
  const ids: NodeId[] = [];
  cluster.loses = (message) => {
    if (isWanted(message)) ids.push(message.to);
    return false;
  };
  return ids;
}

/** Like `settle`, but one member's disk stands still. */
function settleWithoutDisk(cluster: Cluster, id: number): void {
  const slow = cluster.member(id);
  do {
    for (const message of cluster.network.splice(0)) cluster.deliver(message);
    for (const member of cluster.members) if (member !== slow) cluster.settleMember(member);
    slow.handleReadies();
    slow.processApply();
    slow.handleReadies();
  } while (cluster.network.length > 0);
}

function proposeChange(cluster: Cluster, added: NodeId[], removed: NodeId[]): void {
  const changes = [
    ...added.map((nodeId) => ({ type: ConfChangeType.addNode, nodeId })),
    ...removed.map((nodeId) => ({ type: ConfChangeType.removeNode, nodeId })),
  ];
  const { auto, jointExplicit } = ConfChangeTransition;
  const transition = changes.length > 1 ? jointExplicit : auto;
  cluster.member(1).node.proposeConfChange({ transition, changes, context: EMPTY_BYTES });
}

function readIndexAt(cluster: Cluster, id: number): number | undefined {
  const name = cluster.read(id);
  cluster.settle();
  return cluster.answerOf(id, name);
}

describe('a follower that has proposed an entry', () => {
  it('commits it before the leader does, and so does the other follower', () => {
    const cluster = led();
    commitsByItself(cluster, 2);
    assert.deepEqual(appliers(cluster, 'from 2'), [2, 3]);
  });

  it('is the only one to hear of it if the other lacks the option, or cannot be reached', () => {
    const [mixed, broken] = [led({ followerCommits: [true, true, false] }), led()];
    broken.member(1).node.reportUnreachable(3n);
    for (const cluster of [mixed, broken]) {
      const announced = receivers(cluster, isAnnouncement);
      cluster.member(2).node.propose([bytes('a')]);
      settleWithoutDisk(cluster, 3);
      assert.deepEqual(announced, [2n]);
    }
  });

  it('gets the commit index while its own disk stands still', () => {
    const cluster = led();
    const { node } = cluster.member(2);
    node.propose([bytes('a')]);
    settleWithoutDisk(cluster, 2);
    assert.equal(node.committedIndex, node.lastIndex);
  });

  it('hears of two commits in one append, if the second is due at the first', () => {
    const cluster = led();
    const { node } = cluster.member(2);
    const told = receivers(cluster, isCommitOnly);
    const [isLost, acks] = [cluster.loses, [] as Message[]];
    cluster.loses = (message) => (isAck(message) ? acks.push(message) > 0 : isLost(message));
    for (const text of ['a', 'b']) {
      node.propose([bytes(text)]);
      settleWithoutDisk(cluster, 2);
    }
    cluster.loses = isLost;
    cluster.network.push(...acks);
    settleWithoutDisk(cluster, 2);
    assert.deepEqual([acks.length, told, node.committedIndex], [2, [2n], node.lastIndex]);
  });

  it('causes no announcement once it lags by a heartbeat', () => {
    const cluster = led();
    const announced = receivers(cluster, isAnnouncement);
    const counts = ['a', 'b', 'c'].map((text) => {
      cluster.member(2).node.propose([bytes(text)]);
      settleWithoutDisk(cluster, 2);
      cluster.member(1).node.tick();
      return announced.splice(0).length;
    });
    assert.deepEqual(counts, [2, 2, 0]);
  });

  it('needs no answer from the other follower to a commit that it has made itself', () => {
    const cluster = led();
    const acknowledgements = receivers(cluster, isAck);
    cluster.propose(2, 'a');
    assert.equal(acknowledgements.length, 2);
  });

  for (const [whose, id] of [
    ["the leader's", 1],
    ['its own', 2],
  ] as const) {
    it(`waits for ${whose} disk`, () => {
      const cluster = led();
      const { node } = cluster.member(2);
      cluster.loses = isAck;
      node.propose([bytes('a')]);
      settleWithoutDisk(cluster, id);
      assert.equal(node.committedIndex, node.lastIndex - 1);
      cluster.settle();
      assert.equal(node.committedIndex, node.lastIndex);
    });
  }

  it('gets no append that only commits', () => {
    const cluster = led();
    const told = receivers(cluster, isCommitOnly);
    cluster.propose(2, 'a');
    assert.deepEqual([told, appliers(cluster, 'a')], [[3n], [1, 2, 3]]);
  });

  for (const [who, followerCommits] of [
    ['it', [true, false]],
    ['the leader', [false, true]],
  ] as const) {
    it(`gets the commit index at once, and no announcement, if ${who} lacks the option`, () => {
      const cluster = led({ followerCommits });
      const announced = receivers(cluster, isAnnouncement);
      cluster.propose(2, 'a');
      assert.deepEqual([announced, appliers(cluster, 'a')], [[], [1, 2, 3]]);
    });
  }

  for (const [what, act] of [
    ['heartbeat', (cluster: Cluster) => cluster.tick(1, 1)],
    ['append', (cluster: Cluster) => cluster.propose(1, 'b')],
  ] as const) {
    it(`commits with the next ${what} if the announcement is lost`, () => {
      const cluster = led();
      cluster.loses = isAnnouncement;
      cluster.propose(2, 'a');
      assert.deepEqual(appliers(cluster, 'a'), [1, 3]);
      act(cluster);
      assert.deepEqual(appliers(cluster, 'a'), [1, 2, 3]);
    });
  }
});

describe('a read', () => {
  for (const [where, id] of [
    ['the leader', 1],
    ['that follower', 2],
    ['the other follower', 3],
  ] as const) {
    it(`covers what only a follower has committed, at ${where}`, () => {
      const cluster = led();
      assert.ok(commitsByItself(cluster, 2));
      assert.equal(readIndexAt(cluster, id), cluster.member(2).node.committedIndex);
    });
  }

  it("does not wait for an entry that the asker's own disk lacks", () => {
    const cluster = led({ followerCommits: [true, true, false] });
    cluster.loses = isAck;
    cluster.member(2).node.propose([bytes('a')]);
    settleWithoutDisk(cluster, 2);
    const name = cluster.read(2);
    settleWithoutDisk(cluster, 2);
    assert.equal(cluster.answerOf(2, name), cluster.member(1).node.visibleIndex - 1);
  });

  it('covers what the asker had committed before a crash lowered its commit index', () => {
    const cluster = led();
    const follower = cluster.member(2);
    const { hardState } = follower.storage.initialState();
    assert.ok(commitsByItself(cluster, 2));
    follower.crash();
    follower.storage.setHardState(hardState);
    follower.start();
    cluster.tick(1, 1);
    assert.equal(readIndexAt(cluster, 2), hardState.commit + 1);
  });
});

describe('the leader announces', () => {
  it('among two or three voters, but not among more', () => {
    const commits = [2, 3, 4, 5].map((members) => commitsByItself(led({ members }), 2));
    assert.deepEqual(commits, [true, true, false, false]);
  });

  it('nothing to a learner, and learners do not raise the quorum', () => {
    const cluster = led({ members: 5, voters: 3, learners: 2 });
    assert.deepEqual([commitsByItself(cluster, 4), commitsByItself(cluster, 3)], [false, true]);
    readIndexAt(cluster, 4);
    assert.deepEqual(appliers(cluster, 'from 3'), [2, 3]);
  });

  it('only with a majority in both halves of a joint configuration', () => {
    const cluster = led({ members: 4, voters: 3, learners: 1 });
    proposeChange(cluster, [4n], [3n]);
    cluster.settle();
    assert.deepEqual(
      [2, 3, 4].map((id) => commitsByItself(cluster, id)),
      [true, false, false],
    );
  });

  it('nothing until it has applied a change of members', () => {
    const cluster = led({ members: 3, voters: 2, learners: 1 });
    proposeChange(cluster, [3n], []);
    assert.ok(!commitsByItself(cluster, 2));
    cluster.heal();
    cluster.tick(1, 1);
    assert.ok(commitsByItself(cluster, 3));
  });

  for (const members of [2, 3]) {
    it(`nothing once it is removed, as one of ${members} voters`, () => {
      const cluster = led({ members });
      const leader = cluster.member(1);
      proposeChange(cluster, [], [1n]);
      cluster.settleMember(leader);
      const change = leader.node.lastIndex;
      cluster.loses = (message) => isAck(message) && message.index > change;
      cluster.member(2).node.propose([bytes('a')]);
      settleWithoutDisk(cluster, 1);
      assert.deepEqual([leader.application.index, leader.node.lastIndex], [change, change + 1]);
      cluster.settle();
      assert.deepEqual(appliers(cluster, 'a'), []);
    });
  }
});

describe('an announcement', () => {
  const ANNOUNCEMENT = { type: appendResponse, from: 2n, term: 1, index: 1 };

  it('may arrive before its entry', () => {
    const node = new LoneNode({ raft });
    node.step({ type: heartbeat, from: 2n, term: 1 });
    assert.deepEqual(node.step(ANNOUNCEMENT), []);
    node.step({ type: append, from: 2n, term: 1, entries: [entry(1, 1), entry(1, 2)] });
    assert.equal(node.raw.committedIndex, 1);
  });

  it('does not count in the next term', () => {
    const node = new LoneNode({ raft });
    node.step({ type: heartbeat, from: 2n, term: 1 });
    node.step(ANNOUNCEMENT);
    node.step({ type: append, from: 2n, term: 2, entries: [entry(2, 1)] });
    node.step(ANNOUNCEMENT);
    assert.equal(node.raw.committedIndex, 0);
  });

  it('commits no entry of an earlier term by itself', () => {
    const node = new LoneNode({ raft });
    node.step({ type: append, from: 2n, term: 2, entries: [entry(1, 1), entry(2, 2)] });
    node.step({ ...ANNOUNCEMENT, term: 2 });
    assert.equal(node.raw.committedIndex, 0);
  });

  it('counts after a restart only once the follower has synced again', () => {
    // The crash has kept the entry of term 2, and lost the term.
    const node = new LoneNode({ raft, terms: [2], hardState: { term: 1, vote: 0n, commit: 0 } });
    node.step({ type: heartbeat, from: 2n, term: 2 });
    node.step({ ...ANNOUNCEMENT, term: 2 });
    assert.equal(node.raw.committedIndex, 0);
    node.step({ type: append, from: 2n, term: 2, index: 1, logTerm: 2, entries: [entry(2, 2)] });
    assert.equal(node.raw.committedIndex, 1);
  });

  it('is not confused with a late acknowledgement to a former leader', () => {
    const cluster = led({
      members: 5,
      raft: { ...raft, asyncStorageWrites: true, checkQuorum: true },
    });
    const { node } = cluster.member(1);
    const { term, committedIndex } = node;
    const late: Message[] = [];
    cluster.loses = (message) => {
      if (isAck(message)) late.push(message);
      return message.to !== 2n;
    };
    node.propose([bytes('a')]);
    settleWithoutDisk(cluster, 1);
    while (node.isLeader) node.tick();
    // Its write ends only now, so it has synced an entry of this term as a follower.
    cluster.settle();
    for (const message of late) cluster.deliver(message);
    assert.deepEqual([late.length, node.term, node.committedIndex], [1, term, committedIndex]);
  });
});
