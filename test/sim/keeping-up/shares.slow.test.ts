/** Lists and range comparisons take turns: neither waits for as long as the other keeps coming. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TurnQueue } from '../../../src/base/turn-queue.js';
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  KV,
} from '../../../src/proto/generated/etcdserverpb.js';
import { instead } from '../planted/plant.js';
import { trap } from '../planted/trap.js';
import { BusyMember, keysOf } from './busy-member.js';

const KEYS = 100;
const RIVALS = 4;
/** For the way through Raft, and the rival that is ahead. */
const SPARE_TURNS = 6;
const LIMITS = {
  'defaults.SLICE_WORK': 2,
  'range-read.SMALL_RECORDS': 2,
  'range-read.SMALL_EXAMINED_KEYS': 5,
};
const compare = [
  {
    ...keysOf('keys'),
    target: CompareTarget.MOD,
    result: CompareResult.GREATER,
    modRevision: 0,
  },
];

const { add } = TurnQueue.prototype;
const urgentCounts = new WeakMap<TurnQueue, number>();
const countUrgent = (queue: TurnQueue, more: number): unknown =>
  urgentCounts.set(queue, (urgentCounts.get(queue) ?? 0) + more);

const URGENT_ACTIONS_JUMP = instead(TurnQueue.prototype, 'add', {
  value(this: TurnQueue, action: () => void, isUrgent = false) {
    if (isUrgent) countUrgent(this, 1);
    const run = (): void => {
      if (isUrgent) countUrgent(this, -1);
      if (isUrgent || !urgentCounts.get(this)) action();
      else this.add(action);
    };
    add.call(this, run, isUrgent);
  },
});
const NOTHING_IS_URGENT = instead(TurnQueue.prototype, 'add', {
  value(this: TurnQueue, action: () => void) {
    add.call(this, action);
  },
});

type Call = (member: BusyMember) => Promise<void>;

const list: Call = async ({ client }) => {
  const { kvs } = await client.call(KV.methods.range, keysOf('keys'));
  assert.equal(kvs.length, KEYS);
};
const compareRange: Call = async ({ client }) => {
  assert.ok((await client.call(KV.methods.txn, { compare })).succeeded);
};
const compareAndPut: Call = async ({ client }) => {
  const success = [{ requestPut: { key: Buffer.from('other') } }];
  assert.ok((await client.call(KV.methods.txn, { compare, success })).succeeded);
};

/** Stops counting beyond `most`. */
async function turnsOf(member: BusyMember, call: Call, most: number): Promise<number> {
  const first = member.turn;
  let isDone = false;
  const done = call(member);
  const end = (): void => {
    isDone = true;
  };
  done.then(end, end);
  await member.cluster.until(() => isDone || member.turn - first > most);
  if (isDone) await done;
  return member.turn - first;
}

/** Beside rivals that never pause, a call takes at most `factor` times as many turns as alone. */
async function expectShare(member: BusyMember, call: Call, rival: Call, factor = 2): Promise<void> {
  await member.fill('keys', KEYS);
  const alone = await turnsOf(member, call, Number.POSITIVE_INFINITY);
  assert.ok(alone >= 5, `the call takes only ${alone} turns`);
  let isOver = false;
  const rivals = Array.from({ length: RIVALS }, async () => {
    while (!isOver) await rival(member);
  });
  await member.runTurns(member.cluster.dice.between(1, 20));
  const most = factor * alone + SPARE_TURNS;
  const turns = await turnsOf(member, call, most);
  isOver = true;
  await member.cluster.settle(Promise.all(rivals));
  assert.ok(turns <= most, `a call of ${alone} turns is not answered after ${turns}`);
}

trap(
  'a list gets every other turn while range comparisons keep coming',
  { 'urgent actions jump the queue': URGENT_ACTIONS_JUMP },
  () => BusyMember.play(LIMITS, (member) => expectShare(member, list, compareAndPut)),
);

test('comparisons that write nothing are not urgent, and a list gets as many turns as each', () =>
  BusyMember.play(LIMITS, (member) => expectShare(member, list, compareRange, RIVALS + 1)));

trap(
  'a range comparison gets every other turn while lists keep coming',
  { 'it queues behind all lists': NOTHING_IS_URGENT },
  () => BusyMember.play(LIMITS, (member) => expectShare(member, compareAndPut, list)),
);
