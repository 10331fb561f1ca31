/** The workload must provoke each bug of `faulty-store.ts`, and the checker must name it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Dice } from '../dice.js';
import { EtcdClient } from '../etcd-client.js';
import { turns } from '../wait.js';
import { Checker } from './checker.js';
import { FaultyStore } from './faulty-store.js';
import { STORAGE } from './mix.js';
import { Watcher } from './watcher.js';
import { Workload } from './workload.js';

const BUGS: Record<string, RegExp> = {
  'drops an acknowledged write': /not at its revision/,
  'applies a write twice': /applied twice/,
  'applies an unanswered write twice': /applied twice/,
  'applies half a transaction': /has changed/,
  'applies half of an unanswered transaction': /has changed/,
  'applies a write that it refuses': /in spite of the answer/,
  'refuses a valid write': /INVALID_ARGUMENT/,
  'ignores a compare': /in spite of a compare/,
  'fails a compare that holds': /compares held/,
  'writes after a failed compare': /in spite of the answer/,
  'overlooks the keys of a delete': /keys were there/,
  'damages a large value': /nobody asked for revision/,
  'invents a write': /nobody asked for revision/,
  'invents a delete': /nobody asked for revision/,
  'skips a revision': /came after/,
  'uses a revision twice': /came after/,
  'miscounts versions': /the versions of/,

  'reads stale data': /goes back.*"isSerializable":false/,
  'goes back in serializable reads': /goes back.*"isSerializable":true/,
  'reads old values at a new revision': /a read of/,
  'reads the present for the past': /m0 at revision/,
  'miscounts keys': /the count of keys/,

  'misses an event': /came after/,
  'repeats an event': /came after/,
  'reorders events': /came after|has changed|has other keys/,
  'omits prev_kv': /prev_kv/,
  'reports progress ahead of its events': /progress \d+ is ahead/,
  'cancels a watch': /canceled/,

  'drops the lease of a put': /has changed/,
  'attaches a key to an ended lease': /lease that had ended|the keys of lease/,
  'ends a lease early': /was gone after/,
  'ignores a renewal': /was gone after/,
  'leaves a key of an ended lease': /has other keys|the keys of lease/,
  'forgets which keys a lease has': /the keys of lease/,
  'changes the TTL of a lease': /was granted for/,
  'prolongs a lease': /s left/,

  'loses its last revision': /has lost \d+ acknowledged writes|a watch has had/,
  'revives deleted keys': /m0 at revision/,
  'applies a write that an earlier restart had lost': /nobody asked for revision/,
  'loses a compaction': /has lost a compaction/,
  'compacts by itself': /nobody asked m0 for its compaction/,
  'reads below its compaction': /reads below/,
  'loses its leases': /was gone after/,
  'loses a lease, but not its keys': /the keys of lease|was gone after/,
  'brings a lease back': /is back/,
  'invents a lease': /unknown lease/,
  'has another hash after a restart': /m0 has another hash/,
  'has another hash at one member': /m1 has another hash/,
  'has another history at one member': /another watch/,
  'loses a key at one member': /m1 at revision/,
};

/** A short run needs fewer plain puts to have enough of everything else. */
const MIX = { ...STORAGE, putWide: 60, putHuge: 2, serializableGet: 30, renew: 30 };

/** Time passes by turns of the event loop, so each run is the same on any machine. */
let nowMs = 0;
performance.now = () => nowMs;
const clock = { nowMs: () => (nowMs += 8), sleep: () => turns() };

/** A load at two members, and two restarts. */
async function run(bug: string, seed: number): Promise<void> {
  const store = new FaultyStore(bug);
  const voters = [0, 1].map((number) => {
    const client = new EtcdClient('127.0.0.1:1');
    Object.assign(client.grpc, store.member(number));
    return { client, life: `m${number}` };
  });
  const options = { workers: 6, mix: MIX, compactUpTo: () => watcher.last };
  const workload = new Workload({ voters }, new Dice(seed), options, clock);
  const checker = new Checker(workload, new Dice(seed));
  const watcher: Watcher = new Watcher({ voters }, checker.revisions, new Dice(seed));
  try {
    workload.start();
    for (let turn = 0; turn < 80; turn++) await turns();
    await workload.stop();
    for (let restart = 0; restart < 2; restart++) {
      store.restart();
      await checker.verify(voters, [watcher]);
      checker.settle();
    }
  } finally {
    for (const { client } of voters) client.close();
    await watcher.stop();
  }
}

test('a correct store passes, although it loses and delays writes and answers', async () => {
  for (let seed = 1; seed <= 5; seed++) await run('none', seed);
});

for (const [bug, failure] of Object.entries(BUGS)) {
  test(`a store that ${bug} is found out`, async () => {
    // Most bugs show with the first seed.
    const failures: string[] = [];
    for (let seed = 1; seed <= 20 && !failure.test(failures.at(-1) ?? ''); seed++) {
      failures.push(await run(bug, seed).then(() => 'passed', String));
    }
    assert.match(failures.join('\n'), failure);
  });
}
