import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Clock } from '../../../src/base/clock.js';
import { Timer, TimerWheel } from '../../../src/transport/http2/timer-wheel.js';
import fc from '../../support/fast-check.js';

/** A clock that goes when it is told to. */
class ManualClock implements Clock {
  timersStarted = 0;
  #nowMs = 0;
  #interval: { callback: () => void; periodMs: number; nextMs: number } | undefined;

  get isTicking(): boolean {
    return this.#interval !== undefined;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  unixMs(): number {
    return this.#nowMs;
  }

  idleMs(): number {
    return this.#nowMs;
  }

  setTimeout(callback: () => void, delayMs: number): () => void {
    const cancel = this.setInterval(() => {
      cancel();
      callback();
    }, delayMs);
    return cancel;
  }

  setInterval(callback: () => void, periodMs: number): () => void {
    assert.equal(this.#interval, undefined, 'a wheel has one system timer');
    this.timersStarted++;
    const interval = { callback, periodMs, nextMs: this.#nowMs + periodMs };
    this.#interval = interval;
    return () => {
      if (this.#interval === interval) this.#interval = undefined;
    };
  }

  setImmediate(): void {
    throw new Error('not needed');
  }

  /** Time goes by without anything being called. */
  standStill(ms: number): void {
    this.#nowMs += ms;
    if (this.#interval !== undefined) this.#interval.nextMs = this.#nowMs;
  }

  advance(ms: number): void {
    const end = this.#nowMs + ms;
    while (this.#interval !== undefined && this.#interval.nextMs <= end) {
      this.#nowMs = this.#interval.nextMs;
      this.#interval.nextMs += this.#interval.periodMs;
      this.#interval.callback();
    }
    this.#nowMs = end;
  }
}

const TICK_MS = 10;

function newWheel(skipsPauses = false): { clock: ManualClock; wheel: TimerWheel } {
  const clock = new ManualClock();
  return { clock, wheel: new TimerWheel({ tickMs: TICK_MS, skipsPauses }, { clock }) };
}

describe('TimerWheel', () => {
  it('calls each entry once, never early and at most a tick late', async () => {
    const step = { afterMs: fc.nat(200), delayMs: fc.nat(20_000), isCancelled: fc.boolean() };
    const plan = fc.array(fc.record(step), { maxLength: 50 });
    await fc.assert(
      fc.property(plan, fc.boolean(), (steps, skipsPauses) => {
        const { clock, wheel } = newWheel(skipsPauses);
        const lateMs: number[] = [];
        for (const { afterMs, delayMs, isCancelled } of steps) {
          clock.advance(afterMs);
          const dueMs = clock.nowMs() + delayMs;
          const timer = new Timer(() => lateMs.push(clock.nowMs() - dueMs));
          wheel.schedule(timer, delayMs);
          if (isCancelled) wheel.cancel(timer);
        }
        clock.advance(30_000);
        assert.equal(lateMs.length, steps.filter(({ isCancelled }) => !isCancelled).length);
        for (const late of lateMs) assert.ok(late >= 0 && late <= 2 * TICK_MS, `${late} ms late`);
        assert.equal(clock.isTicking, false);
      }),
    );
  });

  it('leaves out the time in which the process stood still, where that is asked for', () => {
    for (const skipsPauses of [true, false]) {
      const clock = new ManualClock();
      const wheel = new TimerWheel({ tickMs: TICK_MS, skipsPauses }, { clock });
      let isOver = false;
      wheel.schedule(
        new Timer(() => {
          isOver = true;
        }),
        100,
      );
      clock.advance(50);
      clock.standStill(10_000);
      clock.advance(20);
      assert.equal(isOver, !skipsPauses);
      clock.advance(50);
      assert.equal(isOver, true);
    }
  });

  it('does not call what was cancelled, also by an entry of the same tick', () => {
    const { clock, wheel } = newWheel();
    const called: string[] = [];
    const b = new Timer(() => called.push('b'));
    const a = new Timer(() => {
      called.push('a');
      wheel.cancel(b);
    });
    wheel.schedule(b, 5);
    wheel.schedule(a, 5);
    wheel.cancel(new Timer(() => called.push('never scheduled')));
    clock.advance(100);
    assert.deepEqual(called, ['a']);
  });

  it('lets an entry be scheduled anew, also from its own call', () => {
    const { clock, wheel } = newWheel();
    const calledAt: number[] = [];
    const timer = new Timer(() => {
      calledAt.push(clock.nowMs());
      if (calledAt.length < 3) wheel.schedule(timer, 100);
    });
    wheel.schedule(timer, 5000);
    wheel.schedule(timer, 100);
    clock.advance(10_000);
    assert.deepEqual(calledAt, [100, 200, 300]);
  });

  it('sets its system timer once for calls that end before their deadlines', () => {
    const { clock, wheel } = newWheel();
    for (let count = 0; count < 1000; count++) {
      const timer = new Timer(() => assert.fail('cancelled'));
      wheel.schedule(timer, 60_000);
      clock.advance(15);
      wheel.cancel(timer);
    }
    clock.advance(60_000);
    assert.deepEqual([clock.timersStarted, clock.isTicking], [1, false]);
  });

  it('ticks only while something is scheduled', () => {
    const { clock, wheel } = newWheel(true);
    assert.equal(clock.isTicking, false);
    const timer = new Timer(() => {});
    wheel.schedule(timer, 50);
    assert.equal(clock.isTicking, true);
    wheel.cancel(timer);
    assert.equal(clock.isTicking, false);
  });
});
