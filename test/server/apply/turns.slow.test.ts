/** Entries that touch very many keys are applied over several turns of the event loop. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { readInTurns } from '../../mvcc/support.js';
import { temporaryDirectory } from '../../support/directories.js';
import { AppliedMember } from './applied-member.js';
import { type Command, deleteOf, grantOf, putOf, revokeOf } from './entries.js';

const KEYS = 10_000;
const keyOf = (number: number): string => `k${String(number).padStart(6, '0')}`;

/** A member with many keys, all attached to lease 9. */
async function createMember(test: TestContext) {
  const directory = join(temporaryDirectory(test), 'data');
  const member = await AppliedMember.open(directory);
  let index = 0;
  const entryOf = (command: Command) => ({ ...command, index: ++index, term: 1 });
  await member.apply(entryOf(grantOf(9n)));
  for (let number = 0; number < KEYS; number++) {
    await member.apply(entryOf(putOf(keyOf(number), 'value', { lease: 9n })));
  }
  await member.state.backend.flush();
  return { directory, member, entryOf };
}

const everything = { start: '\0', end: '\0', countOnly: true };

for (const [name, command] of Object.entries({
  'a delete of all keys': deleteOf('\0', '\0'),
  'a revoke of a lease with many keys': revokeOf(9n),
})) {
  describe(name, () => {
    it('lets others have their turn, who see all of the state before and then all of the new one', async (test) => {
      const { member, entryOf } = await createMember(test);
      const { store } = member.state;
      const { revision } = store;
      const counts = new Set<number>();
      let turns = 0;
      let isDone = false;
      const applying = member.apply(entryOf(command)).then(() => {
        isDone = true;
      });
      const list = readInTurns(store, '\0', '\0');
      while (!isDone) {
        turns++;
        assert.equal(store.revision, revision);
        counts.add(store.range(everything).count);
        counts.add(store.range({ start: keyOf(KEYS - 1), end: '' }).count * KEYS);
        await new Promise((resolve) => setImmediate(resolve));
      }
      await applying;
      counts.add((await list).length);
      assert.deepEqual([...counts], [KEYS]);
      assert.ok(turns > 1);
      assert.equal(store.revision, revision + 1);
      assert.equal(store.range(everything).count, 0);
      await member.close();
    });

    it('leaves nothing behind if the member ends in the middle of it', async (test) => {
      const { directory, member, entryOf } = await createMember(test);
      const entry = entryOf(command);
      const applying = assert.rejects(member.apply(entry), { name: 'StoppedError' });
      await member.close();
      await applying;
      assert.throws(() => member.state.store.range(everything));

      const again = await AppliedMember.open(directory);
      assert.ok(again.state.backend.consistentIndex < entry.index);
      assert.equal(again.state.store.range(everything).count, KEYS);
      await again.apply(entry);
      assert.equal(again.state.store.range(everything).count, 0);
      await again.close();
    });
  });
}

describe('a revocation of a lease with many keys', () => {
  it('makes objects for only a few of its records, since a start must fit it in again', async (test) => {
    const { member, entryOf } = await createMember(test);
    const singles = test.mock.method(member.state.backend, 'put');
    await member.apply(entryOf(revokeOf(9n)));
    assert.equal(member.state.store.range(everything).count, 0);
    assert.ok(singles.mock.callCount() < KEYS / 20, `${singles.mock.callCount()} single records`);
    await member.close();
  });
});

describe('a compaction', () => {
  it('waits with its removals while an entry is being applied', async (test) => {
    const { directory, member, entryOf } = await createMember(test);
    const { store } = member.state;
    await member.apply(entryOf(putOf(keyOf(0), 'newer')));
    const compacted = store.compact(store.revision);
    await member.apply(entryOf(deleteOf('\0', '\0')));
    assert.equal(await compacted, 'finished');
    const digest = await member.digest();
    await member.close();
    const again = await AppliedMember.open(directory);
    assert.deepEqual(await again.digest(), digest);
    await again.close();
  });
});
