import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import { seededRandom } from '../../src/base/random.js';
import {
  ConfChangeType,
  confChangeOfEntry,
  EMPTY_BYTES,
  EMPTY_CONF_STATE,
  MemoryStorage,
  type Message,
  MessageType,
  RawNode,
  type WitnessRecord,
} from '../../src/raft/index.js';

const EPOCH = 7;
const ELECTION_TICKS = 10;
const ADD_THIRD = { id: 0n, type: ConfChangeType.addNode, nodeId: 3n, context: EMPTY_BYTES };

/** One of two voters, with a disk that is written at once. */
class Voter {
  readonly storage = new MemoryStorage();
  readonly id: bigint;
  node: RawNode;
  /** The indexes with which its reads were answered. */
  readonly reads: number[] = [];

  constructor(id: bigint) {
    this.id = id;
    const confState = { ...EMPTY_CONF_STATE, voters: [1n, 2n] };
    this.storage.applySnapshot({
      data: EMPTY_BYTES,
      metadata: { index: EPOCH, term: 1, confState },
    });
    this.storage.setHardState({ term: 1, vote: 0n, commit: EPOCH });
    this.node = this.restart();
  }

  restart(): RawNode {
    const options = { electionTicks: ELECTION_TICKS, heartbeatTicks: 1, appliedIndex: EPOCH };
    this.node = new RawNode(
      {
        ...options,
        id: this.id,
        checkQuorum: true,
        preVote: true,
        fewerMessages: true,
        followerCommits: true,
      },
      { storage: this.storage, random: seededRandom(Number(this.id)), logger: silentLogger },
    );
    this.node.useWitness(EPOCH);
    return this.node;
  }

  /** Does its work, and returns what it sends. */
  work(): Message[] {
    const sent: Message[] = [];
    while (this.node.hasReady()) {
      const { entries, hardState, messages, readStates, committedEntries } = this.node.ready();
      this.storage.append(entries);
      if (hardState !== undefined) this.storage.setHardState(hardState);
      for (const change of committedEntries.map(confChangeOfEntry)) {
        if (change !== undefined) this.node.applyConfChange(change);
      }
      this.reads.push(...readStates.map(({ index }) => index));
      sent.push(...messages);
      this.node.advance();
    }
    return sent;
  }
}

/** Two voters, of which the first leads, and a witness that lists both. */
class Pair {
  readonly first = new Voter(1n);
  readonly second = new Voter(2n);
  record: WitnessRecord = { epoch: EPOCH, term: 0, leader: 0n, members: [] };
  writes = 0;
  loses: (message: Message) => boolean = () => false;
  /** Those that reach the witness. */
  askers = [this.first, this.second];

  constructor() {
    this.first.node.campaign();
    this.tick(3);
    assert.deepEqual(this.record.members, [1n, 2n]);
    this.writes = 0;
  }

  cut(): void {
    this.loses = () => true;
  }

  heal(): void {
    this.loses = () => false;
  }

  settle(): void {
    for (let isBusy = true; isBusy;) {
      const sent = [...this.first.work(), ...this.second.work()];
      const arriving = sent.filter((message) => message.to < 3n && !this.loses(message));
      for (const each of arriving) (each.to === 1n ? this.first : this.second).node.step(each);
      isBusy = arriving.length > 0;
    }
  }

  tick(ticks: number): void {
    for (let tick = 0; tick < ticks; tick++) {
      for (const { node } of [this.first, this.second]) node.tick();
      this.settle();
      for (const { node } of this.askers) {
        const next = node.needsWitness ? node.witnessRead(this.record) : undefined;
        if (next === undefined) continue;
        this.record = next;
        this.writes++;
        node.witnessWritten(next);
      }
      this.settle();
    }
  }

  /** Whether a voter leads, and commits a new entry. */
  commits({ node }: Voter): boolean {
    if (!node.isLeader) return false;
    const before = node.committedIndex;
    node.propose([Buffer.from('value')]);
    this.settle();
    return node.committedIndex > before;
  }

  answersRead(voter: Voter): boolean {
    voter.node.readIndex(Buffer.from('read'));
    this.settle();
    return voter.reads.splice(0).length > 0;
  }
}

const LONG = 10 * ELECTION_TICKS;

describe('two voters with a witness', () => {
  it("answer the follower's read without a heartbeat, but not the leader's", () => {
    const pair = new Pair();
    pair.loses = ({ type }) => type === MessageType.heartbeat;
    assert.ok(pair.answersRead(pair.second));
    assert.ok(!pair.answersRead(pair.first));
  });

  it("do not take the follower's late read request for a sign that it still follows", () => {
    const pair = new Pair();
    pair.second.node.readIndex(Buffer.from('late'));
    const late = pair.second.work();
    // The leader stands still, and the follower goes on alone.
    for (let tick = 0; tick < LONG && !pair.second.node.leadsAlone; tick++) {
      pair.second.node.tick();
      pair.second.work();
      const next = pair.second.node.witnessRead(pair.record);
      if (next !== undefined) pair.second.node.witnessWritten(next);
    }
    pair.cut();
    assert.ok(pair.commits(pair.second) && pair.first.node.isLeader);
    assert.ok(!pair.answersRead(pair.first));
    for (const message of late) pair.first.node.step(message);
    pair.settle();
    assert.deepEqual(pair.first.reads, []);
  });

  for (const survivor of ['first', 'second'] as const) {
    it(`keep what the follower has committed by itself, if the ${survivor} goes on alone`, () => {
      const pair = new Pair();
      const { first, second } = pair;
      pair.loses = ({ type, to }) => type === MessageType.appendResponse && to === 1n;
      second.node.propose([Buffer.from('announced')]);
      pair.settle();
      const { committedIndex, term } = second.node;
      assert.equal(committedIndex, first.node.committedIndex + 1);
      pair.cut();
      first.restart();
      pair.askers = [pair[survivor]];
      pair.tick(LONG);
      assert.ok(pair.commits(pair[survivor]));
      assert.equal(pair[survivor].storage.term(committedIndex), term);
    });
  }

  it('do not ask it while both are well, also if the leader changes', () => {
    const pair = new Pair();
    pair.first.node.transferLeader(2n);
    pair.tick(LONG);
    assert.ok(pair.commits(pair.second));
    assert.equal(pair.writes, 0);
    assert.ok(!pair.first.node.needsWitness && !pair.second.node.needsWitness);
  });

  for (const [role, name, lost] of [
    ['leader', 'first', 'second'],
    ['follower', 'second', 'first'],
  ] as const) {
    it(`go on with the ${role} alone, and list both when the other has caught up`, () => {
      const pair = new Pair();
      const [survivor, other] = [pair[name], pair[lost]];
      pair.cut();
      pair.askers = [survivor];
      pair.tick(3 * ELECTION_TICKS);
      assert.deepEqual(pair.record.members, [survivor.id]);
      assert.ok(pair.commits(survivor) && pair.answersRead(survivor));

      pair.askers = [survivor, other];
      pair.tick(LONG);
      assert.ok(!other.node.isLeader && !pair.answersRead(other));
      assert.equal(pair.writes, 1);

      pair.heal();
      pair.tick(4);
      assert.deepEqual(pair.record.members, [1n, 2n]);
      assert.equal(other.node.committedIndex, survivor.node.committedIndex);
      pair.cut();
      assert.ok(!pair.commits(survivor) && !pair.answersRead(survivor));
    });
  }

  it('wait if it is away and they do not hear each other', () => {
    const pair = new Pair();
    pair.cut();
    pair.askers = [];
    pair.tick(LONG);
    assert.ok(!pair.first.node.isLeader && !pair.second.node.isLeader);
    pair.heal();
    pair.tick(3 * ELECTION_TICKS);
    assert.ok(pair.commits(pair.first) || pair.commits(pair.second));
  });

  it('go on without one that answers heartbeats, but takes no entries', () => {
    const pair = new Pair();
    pair.loses = ({ type }) => type === MessageType.appendResponse;
    assert.ok(!pair.commits(pair.first));
    pair.tick(ELECTION_TICKS + 1);
    assert.ok(pair.commits(pair.first));
    pair.tick(LONG);
    assert.equal(pair.writes, 1);
  });

  it('are not alone before the write is confirmed, nor by a confirmation of an earlier term', () => {
    const pair = new Pair();
    const { node } = pair.first;
    pair.cut();
    pair.askers = [];
    pair.tick(ELECTION_TICKS + 1);
    const claim = node.witnessRead(pair.record);
    assert.deepEqual(claim, { epoch: EPOCH, term: 2, leader: 1n, members: [1n] });
    assert.ok(!pair.commits(pair.first) && !pair.answersRead(pair.first));
    node.stepDown();
    node.witnessWritten(claim);
    assert.ok(!node.isLeader && !node.leadsAlone);
  });

  it('need it again after a restart', () => {
    const pair = new Pair();
    pair.cut();
    pair.tick(LONG);
    pair.first.restart();
    pair.askers = [pair.second];
    pair.tick(LONG);
    assert.ok(!pair.first.node.isLeader && !pair.second.node.isLeader);
    pair.askers = [pair.first];
    pair.tick(LONG);
    assert.ok(pair.commits(pair.first));
  });

  it('neither hand over to one that is not listed, nor vote for it', () => {
    const pair = new Pair();
    pair.cut();
    pair.tick(LONG);
    pair.askers = [];
    pair.heal();
    pair.tick(3);
    pair.first.node.transferLeader(2n);
    pair.tick(1);
    assert.ok(pair.first.node.isLeader);
    pair.first.node.stepDown();
    pair.second.node.campaign();
    pair.settle();
    assert.ok(!pair.second.node.isLeader);
    pair.tick(LONG);
    assert.ok(pair.first.node.isLeader);
  });

  it('ignore the record of another epoch, and one that is later than their own term', () => {
    for (const difference of [{ epoch: EPOCH - 1 }, { term: 9 }]) {
      const pair = new Pair();
      pair.record = { ...pair.record, ...difference };
      pair.cut();
      pair.tick(LONG);
      assert.equal(pair.writes, 0);
    }
  });

  it('stop being alone if the record is replaced', () => {
    const pair = new Pair();
    pair.cut();
    pair.tick(LONG);
    pair.first.node.witnessRead({ ...pair.record, leader: 2n, members: [2n] });
    assert.ok(!pair.commits(pair.first));
  });

  it('commit a change of the voters alone, but nothing after it', () => {
    const pair = new Pair();
    const { node } = pair.first;
    pair.cut();
    node.proposeConfChange(ADD_THIRD);
    node.propose([Buffer.from('after the change')]);
    const changeIndex = node.committedIndex + 1;
    pair.tick(LONG);
    assert.equal(node.committedIndex, changeIndex);
    assert.ok(!node.leadsAlone);
  });

  it('commit what follows a change that leaves the voters as they are', () => {
    const pair = new Pair();
    const { node } = pair.first;
    pair.cut();
    pair.tick(LONG);
    const before = node.committedIndex;
    node.proposeConfChange({ ...ADD_THIRD, type: ConfChangeType.updateNode, nodeId: 2n });
    node.propose([Buffer.from('after the change')]);
    pair.settle();
    assert.equal(node.committedIndex, before + 2);
  });

  it('finish the removal of a lost one after a crash', () => {
    const pair = new Pair();
    pair.cut();
    pair.first.node.proposeConfChange({
      ...ADD_THIRD,
      type: ConfChangeType.removeNode,
      nodeId: 2n,
    });
    pair.settle();
    pair.first.restart();
    pair.askers = [pair.first];
    pair.tick(LONG);
    assert.deepEqual(pair.first.node.status().configuration.voters.incoming, [1n]);
    assert.ok(pair.commits(pair.first));
  });

  it('are not elected by it with a change that the other may have committed', () => {
    const pair = new Pair();
    const { committedIndex } = pair.first.node;
    pair.loses = ({ commit }) => commit > committedIndex;
    pair.first.node.proposeConfChange(ADD_THIRD);
    pair.settle();
    assert.equal(pair.first.node.committedIndex, committedIndex + 1);
    pair.cut();
    pair.tick(LONG);
    assert.ok(!pair.second.node.isLeader);
    assert.equal(pair.writes, 0);
  });
});
