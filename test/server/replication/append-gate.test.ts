import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMessage, type Message, MessageType } from '../../../src/raft/index.js';
import { AppendGate } from '../../../src/server/replication/append-gate.js';
import { UnappliedBytes } from '../../../src/server/replication/unapplied-bytes.js';
import { entry } from '../../raft/support/lone-node.js';
import { useLimits } from '../../support/limits.js';

test('a follower with much memory, whose disk hangs, takes a limited number of small appends', (t) => {
  t.after(useLimits({ 'append-gate.MAX_UNAPPLIED_BYTES': 2 ** 30 }));
  const applies = { index: 0 };
  const step = ({ entries }: Message): void => {
    applies.index += entries.length;
  };
  const node = { step, newEntriesOf: ({ entries }: Message) => entries, term: 1, leader: 2n };
  const gate = new AppendGate({
    driver: { outlets: { peers: { pauseAppends() {} } } },
    node: { ...node, committedIndex: 0 },
    appends: { isBlocked: false },
    applies,
    durable: { index: 0 },
    freeSpace: undefined,
    unapplied: new UnappliedBytes(() => 0),
  });
  for (let index = 0; index < 20_000; index++) {
    const entries = [entry(1, index + 1, 'x')];
    gate.receive(createMessage({ type: MessageType.append, term: 1, logTerm: 1, index, entries }));
  }
  assert.equal(Math.floor(applies.index / 1000), 15);
});
