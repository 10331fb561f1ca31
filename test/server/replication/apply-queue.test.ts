import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { createMessage, EntryType, MessageType } from '../../../src/raft/index.js';
import { ApplyQueue } from '../../../src/server/replication/apply-queue.js';
import { DurableLog } from '../../../src/server/replication/durable-log.js';
import { turns } from '../../support/wait.js';

const COMMITTED = 1000;

/** A queue whose entries take one turn each, unless they are `large`: those end when the test says so. */
function createQueue(large: readonly number[] = []) {
  const scene = {
    events: [] as string[],
    /** Raft has more entries as soon as the queue calls out with this event. */
    after: {} as Record<string, () => void>,
    endEntry: () => {},
    nowMs: 0,
    entryMs: 0,
  };
  const note = (event: string): void => {
    scene.events.push(event);
    scene.after[event]?.();
  };
  const applier = {
    apply({ index }: { index: number }) {
      scene.nowMs += scene.entryMs;
      note(`begin ${index}`);
      if (!large.includes(index)) return undefined;
      return new Promise<void>((resolve) => {
        scene.endEntry = resolve;
      });
    },
    stop() {},
  };
  const owner = { applied: (index: number) => note(`applied ${index}`), reported() {} };
  const queue = new ApplyQueue({
    driver: {
      outlets: { applier, owner },
      isStopped: false,
      isLogHandedOver: true,
      process() {},
      fail: (error) => note(String(error)),
    },
    node: { step() {}, committedIndex: COMMITTED, reportedIndex: 0 },
    backend: { isFull: false, whenNotFull: async () => {} },
    durable: new DurableLog(COMMITTED),
    clock: { ...systemClock, nowMs: () => scene.nowMs },
  });
  const add = (...indexes: number[]): void => {
    const entry = { type: EntryType.normal, term: 1, data: Buffer.from('x') };
    const entries = indexes.map((index) => ({ ...entry, index }));
    queue.add(createMessage({ type: MessageType.storageApply, entries }));
  };
  const begun = (): string[] => scene.events.filter((event) => !event.startsWith('applied'));
  return { scene, add, begun };
}

test('entries that arrive while the owner is told wait for a large entry among them', async () => {
  const { scene, add, begun } = createQueue([2]);
  scene.after['applied 1'] = () => add(2, 3);
  add(1);
  await turns(5);
  assert.deepEqual(begun(), ['begin 1', 'begin 2']);
  scene.endEntry();
  await turns(5);
  assert.deepEqual(scene.events.slice(3), ['applied 2', 'begin 3', 'applied 3']);
});

test('entries that arrive while one is applied follow it', () => {
  const { scene, add } = createQueue();
  scene.after['begin 1'] = () => add(3);
  add(1, 2);
  assert.deepEqual(scene.events, ['begin 1', 'begin 2', 'applied 2', 'begin 3', 'applied 3']);
});

test('a backlog of single entries is applied over several turns', async () => {
  const { scene, add, begun } = createQueue([1]);
  scene.entryMs = 1;
  for (let index = 1; index <= 200; index++) add(index);
  scene.endEntry();
  await turns(1);
  assert.ok(begun().length < 100, `${begun().length} in one turn`);
  await turns(20);
  assert.equal(begun().length, 200);
});
