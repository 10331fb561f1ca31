import assert from 'node:assert/strict';
import test from 'node:test';
import { AcceptHold } from '../../src/base/accept-hold.js';

/** An event loop whose turns the test makes. */
class Loop {
  nowMs = 0;
  readonly done: string[] = [];
  #immediates: (() => void)[] = [];
  readonly hold = new AcceptHold({
    nowMs: () => this.nowMs,
    setImmediate: (callback) => void this.#immediates.push(callback),
  });

  get isIdle(): boolean {
    return this.#immediates.length === 0;
  }

  postpone(name: string): void {
    this.hold.setImmediate(() => this.done.push(name));
  }

  /** Each character is a turn of a millisecond: `+` brings a connection, `.` none. */
  turns(pattern: string): void {
    for (const turn of pattern) {
      if (turn === '+') this.hold.accepted();
      this.done.push(turn);
      this.nowMs++;
      for (const callback of this.#immediates.splice(0)) callback();
    }
  }
}

test('without new connections, work runs in the next turn', () => {
  const loop = new Loop();
  loop.postpone('a');
  loop.turns('..');
  assert.equal(loop.done.join(''), '.a.');
});

test('work waits until a turn brings no connection, and then nothing keeps the loop awake', () => {
  const loop = new Loop();
  loop.turns('+');
  loop.postpone('a');
  loop.turns('+++..');
  assert.equal(loop.done.join(''), '++++..a');
  assert.equal(loop.hold.isActive, false);
  assert.ok(loop.isIdle);
});

test('callbacks keep their order from before a hold until after the next one', () => {
  const loop = new Loop();
  loop.postpone('a');
  loop.hold.accepted();
  loop.postpone('b');
  loop.turns('..');
  loop.postpone('c');
  loop.hold.accepted();
  loop.postpone('d');
  loop.turns('...');
  assert.equal(loop.done.join(''), '.a..bc..d');
});

test('in a flood of connections, other work has as many turns as the holds', () => {
  const loop = new Loop();
  const work = (): void => {
    loop.done.push('|');
    loop.hold.setImmediate(work);
  };
  loop.hold.setImmediate(work);
  loop.turns('+'.repeat(45));
  const turnsBetween = loop.done.join('').split('|').slice(1, -1);
  const cycle = ['+'.repeat(11), ...Array(10).fill('+')];
  assert.deepEqual(turnsBetween, [...cycle, ...cycle]);
});

test('work that takes longer than a hold does not use up the next one', () => {
  const loop = new Loop();
  loop.hold.setImmediate(() => (loop.nowMs += 100));
  loop.hold.accepted();
  loop.postpone('a');
  loop.turns('+++++..');
  assert.equal(loop.done.join(''), '+++++..a');
});

test('each hold accepts the minimum that its listener asks for, however long the turns are', () => {
  const loop = new Loop();
  const work = (): void => {
    loop.done.push('|');
    loop.hold.setImmediate(work);
  };
  loop.hold.setImmediate(work);
  for (let turn = 0; turn < 15; turn++) {
    loop.nowMs += 100;
    loop.hold.accepted(5);
    loop.turns('.');
  }
  assert.equal(loop.done.join(''), '.|.....|.|.|.|.|.....|');
});

test('a hold lasts three times as long as the turn before it, up to 60 ms and a heartbeat', () => {
  const turnsHeldAfter = (workMs: number, heartbeatMs = 100): number => {
    const loop = new Loop();
    loop.hold.keepBelow(heartbeatMs);
    loop.hold.setImmediate(() => (loop.nowMs += workMs - 1));
    loop.turns('+');
    loop.postpone('a');
    loop.turns('+'.repeat(100));
    return loop.done.indexOf('a') - 2;
  };
  assert.deepEqual(
    [1, 10, 1000].map((workMs) => turnsHeldAfter(workMs)),
    [10, 30, 60],
  );
  assert.equal(turnsHeldAfter(1000, 5), 5);
});
