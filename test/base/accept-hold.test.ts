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
  loop.nowMs += 100;
  loop.hold.accepted();
  loop.postpone('d');
  loop.turns('...');
  assert.equal(loop.done.join(''), '.a..bc..d');
});

/** What happens in a flood of connections, with turns that take so long. Each `|` is a step of other work. */
function flood(turns: number, turnMs: number, { minCount = 1, heartbeatMs = 100 } = {}): string {
  const loop = new Loop();
  loop.hold.keepBelow(heartbeatMs);
  const work = (): void => {
    loop.done.push('|');
    loop.hold.setImmediate(work);
  };
  loop.hold.setImmediate(work);
  for (let turn = 0; turn < turns; turn++) {
    loop.hold.accepted(minCount);
    loop.nowMs += turnMs - 1;
    loop.turns('.');
  }
  return loop.done.join('');
}

test('in a flood of connections, holds of 60 ms take turns with other work', () => {
  assert.equal(flood(21, 10), '.|.......|.|.|.|.......|.|.|.|');
});

test('no hold follows the first while turns are short', () => {
  assert.equal(flood(1000, 0.25), `.|${'.'.repeat(240)}${'.|'.repeat(759)}`);
});

test('a hold is no longer than the heartbeat interval', () => {
  assert.equal(flood(4, 10, { heartbeatMs: 20 }), '.|...|');
});

test('each hold accepts the minimum that its listener asks for, however long the turns are', () => {
  assert.equal(flood(12, 100, { minCount: 5 }), '.|.....|.|.....|');
});

test('a long first turn does not use up the hold', () => {
  const loop = new Loop();
  loop.hold.setImmediate(() => (loop.nowMs += 100));
  loop.hold.accepted();
  loop.postpone('a');
  loop.turns('+++++..');
  assert.equal(loop.done.join(''), '+++++..a');
});
