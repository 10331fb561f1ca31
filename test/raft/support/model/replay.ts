import assert from 'node:assert/strict';
import { type Random, seededRandom } from '../../../../src/base/random.js';
import {
  MessageType,
  type NodeId,
  ProposalDroppedError,
  type Message as RaftMessage,
  RaftState,
} from '../../../../src/raft/index.js';
import { Cluster, FIRST_INDEX } from '../cluster.js';
import type { Member as RaftMember } from '../member.js';
import { isSynced } from './disk.js';
import { type Inbox, isImplied, withMessage } from './network.js';
import { Step } from './rules.js';
import {
  type Bounds,
  type Bug,
  entryOf,
  IDS,
  type Id,
  initialMember,
  type Log,
  type Member,
  type Message,
  upTo,
} from './state.js';

/** The first leader's empty entry, which is index 0 of the model. */
const BASE = FIRST_INDEX + 1;
const MAX_TERM = 20;
/** The network forgets older messages, so that most deliveries have an effect. */
const MAX_ON_THE_WAY = 12;

const idOf = (id: NodeId): Id => IDS[Number(id) - 1] ?? assert.fail();
const indexOf = (index: number): number => Math.max(0, index - BASE);
const logOf = (termAt: (index: number) => number | undefined, lastIndex: number): Log =>
  upTo(indexOf(lastIndex))
    .slice(1)
    .map((index) => entryOf(termAt(BASE + index) ?? assert.fail()))
    .join('');

/**
 * Runs the code of `src/raft/` at random, and takes each of its steps in the model too. After each, both must be in the
 * same state, and the model must be able to send what the code has sent. Returns the types of the messages that arrived.
 */
export function replay(seed: number, steps: number, bug?: Bug): ReadonlySet<string> {
  const run = new Replay(seededRandom(seed), bug);
  for (let step = 0; step < steps; step++) run.step();
  return run.arrived;
}

class Replay {
  readonly arrived = new Set<string>();
  readonly #random: Random;
  readonly #bounds: Bounds;
  readonly #cluster: Cluster;
  readonly #models = new Map(IDS.map((id) => [id, initialMember(id)]));
  readonly #inboxes = new Map<Id, Inbox>();
  /** Each with its form in the model, which has no message for a proposal. */
  #onTheWay: [RaftMessage, Message | undefined][] = [];

  constructor(random: Random, bug: Bug | undefined) {
    const candidates = Array(MAX_TERM - 1).fill('ABC');
    this.#random = random;
    this.#bounds = {
      voters: 'ABC',
      receipts: 'ABC',
      entries: Infinity,
      candidates,
      ...(bug && { bug }),
    };
    this.#cluster = new Cluster({
      members: 3,
      raft: {
        asyncStorageWrites: true,
        fewerMessages: true,
        followerCommits: true,
        appliesAhead: true,
      },
    });
    this.#cluster.elect(1);
  }

  step(): void {
    const member = this.#cluster.member(1 + this.#random.below(3));
    const { node } = member;
    const choice = this.#random.below(100);
    if (choice < 62) this.#deliver();
    else if (choice < 78) this.#take(member, (step) => step.sync());
    else if (choice < 88) this.#propose(member);
    else if (choice < 97 && node.isLeader) this.#take(member, () => node.tick());
    else if (choice === 97) this.#restart(member);
    else if (choice === 98 && !node.isLeader && node.term < MAX_TERM)
      this.#take(member, (step) => {
        node.campaign();
        step.campaign();
      });
  }

  /** Mostly the oldest message, which then is gone. Otherwise any, which may arrive again. */
  #deliver(): void {
    const isInOrder = this.#random.below(5) > 0;
    const found = isInOrder
      ? this.#onTheWay.shift()
      : this.#onTheWay[this.#random.below(MAX_ON_THE_WAY)];
    if (found === undefined) return;
    const [message, inModel] = found;
    const member = this.#cluster.member(message.to);
    this.#take(member, (step) => {
      this.#cluster.deliver(message);
      if (inModel === undefined) step.propose();
      else step.receive(arriving(inModel, indexOf(message.index), step.me));
    });
    this.arrived.add(inModel?.type ?? 'proposal');
  }

  #propose(member: RaftMember): void {
    this.#take(member, (step) => {
      try {
        member.node.propose([Buffer.from('x')]);
      } catch (error) {
        if (!(error instanceof ProposalDroppedError)) throw error;
      }
      step.propose();
    });
  }

  #restart(member: RaftMember): void {
    this.#take(member, (step) => {
      member.crash();
      member.start();
      step.crash(indexOf(member.node.committedIndex), false);
    });
  }

  #take(member: RaftMember, act: (step: Step) => void): void {
    const id = idOf(member.id);
    const step = new Step(this.#models.get(id) ?? assert.fail(), this.#bounds);
    act(step);
    // The disk ends its writes when the model's does, as for each vote.
    if (isSynced(step.me)) this.#cluster.settleMember(member);
    member.handleReadies();
    assert.deepEqual(stateOf(member), modelStateOf(step.me));
    // The model lets a leader send these at any time.
    if (step.me.role === 'leader') step.append('');
    step.beat();
    for (const to of IDS) step.announce(to);
    this.#models.set(id, step.me);
    for (const sent of step.sent)
      this.#inboxes.set(sent.to, withMessage(this.#inboxes.get(sent.to) ?? [], sent));
    for (const message of this.#cluster.network.splice(0)) this.#post(message, member);
    this.#onTheWay = this.#onTheWay.slice(-MAX_ON_THE_WAY);
  }

  #post(message: RaftMessage, sender: RaftMember): void {
    if (message.type === MessageType.propose) {
      this.#onTheWay.push([message, undefined]);
      return;
    }
    // The model has no refused vote, and forgets at a new term what has waited for the disk. So those are lost.
    const isRefusedVote = message.type === MessageType.voteResponse && message.reject;
    if (isRefusedVote || message.term < sender.node.term) return;
    const inModel = toModel(message, sender);
    const inbox = this.#inboxes.get(inModel.to) ?? [];
    assert.ok(
      (isImplied(inModel) && inModel.type !== 'commit') ||
        inbox.some((newest) => standsFor(newest, inModel)),
      `the model cannot send ${JSON.stringify(inModel)}`,
    );
    this.#onTheWay.push([message, inModel]);
  }
}

/** An append of the model has the whole log. One of the code adds nothing if it begins before the commit index, or does not fit. */
function arriving(message: Message, previousIndex: number, receiver: Member): Message {
  const log = message.log.slice(0, previousIndex);
  const fits = receiver.log.startsWith(log) && previousIndex >= receiver.commit;
  if (message.type !== 'append' || fits) return message;
  return { ...message, type: 'commit', log, index: Math.min(message.index, previousIndex) };
}

/** As `versionsOf`, without listing them. */
function standsFor(newest: Message, { type, from, term, index, log }: Message): boolean {
  const isOfSlot = newest.type === (type === 'commit' ? 'append' : type);
  const isOfSender = newest.from === from && newest.term === term;
  return isOfSlot && isOfSender && index <= newest.index && newest.log.startsWith(log);
}

function toModel(message: RaftMessage, sender: RaftMember): Message {
  const { term, index, commit, entries, reject } = message;
  const common = { from: idOf(message.from), to: idOf(message.to), term, index: 0, log: '' };
  const logUpTo = (last: number): Log => logOf((at) => sender.termAt(at), last);
  switch (message.type) {
    case MessageType.append: {
      const log = logUpTo(index + entries.length);
      return { ...common, type: 'append', index: Math.min(indexOf(commit), log.length), log };
    }
    case MessageType.appendResponse:
      if (reject) return { ...common, type: 'rejection' };
      return {
        ...common,
        type: sender.node.isLeader ? 'announcement' : 'ack',
        index: indexOf(index),
      };
    case MessageType.heartbeat:
      return { ...common, type: 'heartbeat', index: indexOf(commit) };
    case MessageType.heartbeatResponse:
      return { ...common, type: 'heartbeatResponse', index: indexOf(commit) };
    case MessageType.vote:
      return { ...common, type: 'vote', log: logUpTo(index) };
    case MessageType.voteResponse:
      return { ...common, type: 'grant' };
    default:
      return assert.fail(`a message of type ${message.type}`);
  }
}

const ROLES = {
  [RaftState.follower]: 'follower',
  [RaftState.candidate]: 'candidate',
  [RaftState.leader]: 'leader',
};

function stateOf(member: RaftMember) {
  const { node, storage } = member;
  return {
    role: ROLES[node.basicStatus().softState.state as keyof typeof ROLES],
    term: node.term,
    log: logOf((index) => member.termAt(index), member.lastId.index),
    disk: logOf((index) => storage.term(index), storage.lastIndex()),
    commit: indexOf(node.committedIndex),
  };
}

function modelStateOf({ role, term, log, disk, commit }: Member) {
  return { role, term, log, disk: disk.log, commit };
}
