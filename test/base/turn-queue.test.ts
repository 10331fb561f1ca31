import assert from 'node:assert/strict';
import test from 'node:test';
import { TurnQueue } from '../../src/base/turn-queue.js';
import { ManualClock } from '../support/manual-clock.js';

test('short actions share a turn, the first ones at once, and keep their order', () => {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock }, 2);
  const done: string[] = [];
  for (const name of 'abcde') queue.run(() => done.push(name));
  done.push('|');
  clock.setImmediate(() => done.push('|'));
  clock.runImmediates();
  for (const name of 'fgh') queue.run(() => done.push(name));
  assert.equal(done.join(''), 'ab|cd|efg');
});

test('urgent actions get every other turn, and keep their order', () => {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock });
  const done: string[] = [];
  for (const name of 'abc') queue.add(() => done.push(name));
  for (const name of '12345') queue.add(() => done.push(name), true);
  clock.runImmediates();
  assert.equal(done.join(''), '1a2b3c45');
});

test('others go on while each urgent action adds the next one', () => {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock });
  const done: string[] = [];
  const urgent = (): void => {
    if (done.push('!') < 8) queue.add(urgent, true);
  };
  for (const name of 'abc') queue.add(() => done.push(name));
  queue.add(urgent, true);
  clock.runImmediates();
  assert.equal(done.join(''), '!a!b!c!!');
});

/** How many of 100 actions of a millisecond run in one turn, after other work of this length. */
function actionsAfter(otherMs: number, perTurn: number): number {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock }, perTurn);
  let [done, inFirstTurn] = [0, 0];
  const action = (): void => {
    done++;
    clock.holdUp(1);
  };
  for (let count = 0; count < 100; count++) queue.add(action);
  clock.setImmediate(() => (inFirstTurn = done));
  clock.holdUp(otherMs);
  clock.runImmediates();
  assert.equal(done, 100);
  return inFirstTurn;
}

test('short actions get as much time as the rest of the turn, up to 20 ms', () => {
  const counts = [0, 10, 1000].map((otherMs) => actionsAfter(otherMs, 2));
  assert.deepEqual(counts, [2, 10, 20]);
});

test('a long action has its turn alone, however long the rest has taken', () => {
  assert.equal(actionsAfter(1000, 1), 1);
});

test('the time of its own actions does not lengthen the next turn of a queue', () => {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock }, 2);
  const done: string[] = [];
  for (const name of 'abcdefgh') {
    queue.add(() => {
      done.push(name);
      clock.holdUp(1);
    });
  }
  const endTurn = (): void => {
    if (done.push('|') < 10) clock.setImmediate(endTurn);
  };
  clock.setImmediate(endTurn);
  clock.holdUp(4);
  clock.runImmediates();
  assert.equal(done.join(''), 'abcd|ef|gh|');
});

test('turns get short again although the actions do their work after they have returned', () => {
  const clock = new ManualClock();
  const queue = new TurnQueue({ clock }, 2, 1);
  const counts: number[] = [];
  let count = 0;
  for (let added = 0; added < 40; added++) queue.add(() => count++);
  const endTurn = (): void => {
    if (count === 0) return;
    counts.push(count);
    clock.holdUp(count / 2);
    count = 0;
    clock.setImmediate(endTurn);
  };
  clock.setImmediate(endTurn);
  clock.holdUp(16);
  clock.runImmediates();
  assert.deepEqual(counts, [16, 8, 4, 2, 2, 2, 2, 2, 2]);
});
