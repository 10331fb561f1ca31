import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Dice } from '../support/dice.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { seed } from '../support/seed.js';
import { sized } from '../support/size.js';
import {
  assertAsKnown,
  assertOfTime,
  untilNextSaved,
  type Write,
  writeUntilGone,
} from './known-writes.js';
import { etcdutl, savedChains } from './saved.js';

const ROUNDS = sized({ quick: 1, full: 2, long: 50 });
const WRITERS = 8;
const dice = new Dice(seed);

/** Writes for a random time, then kills the member; everything that clients were told before. */
async function writeAndKill(member: Member, url: string, round: number): Promise<Write[]> {
  const client = new EtcdClient(member.clientAddress);
  const history: Write[] = [];
  const writing = Array.from({ length: WRITERS }, (_, writer) =>
    writeUntilGone(client, `${round}/${writer}`, history),
  );
  // Twice, so that there are times between a saved write and the backup's end.
  await untilNextSaved(url, history);
  await untilNextSaved(url, history);
  // The moment of the kill is random on purpose.
  await new Promise((resolve) =>
    setTimeout(resolve, dice.below(sized({ quick: 1000, full: 7000 }))),
  );
  await member.kill();
  await Promise.all(writing);
  client.close();
  return history;
}

/** Restores a moment and compares it with what clients know of it; returns its revision. */
async function restoreAndCompare(
  context: TestContext,
  url: string,
  dataDirectory: string,
  history: readonly Write[],
  ...moment: string[]
): Promise<number> {
  const result = await etcdutl('backup', 'restore', url, `--data-dir=${dataDirectory}`, ...moment);
  assert.equal(result.exitCode, 0, result.stderr);
  const restored = Number(/holds revision (\d+)/.exec(result.stdout)?.[1]);
  const member = await startMember(context, { dataDirectory });
  const client = new EtcdClient(member.clientAddress);
  const { kvs } = await client.range('');
  client.close();
  await member.kill();
  rmSync(dataDirectory, { recursive: true });
  assertAsKnown(kvs, history, restored);
  return restored;
}

test('what a killed member has left in its backup is what clients know', async (context) => {
  context.diagnostic(`again with KVORUM_TEST_SEED=${seed}`);
  const directory = temporaryDirectory(context);
  mkdirSync(join(directory, 'backup'));
  const url = pathToFileURL(join(directory, 'backup')).href;
  // The WAL is truncated all the time: after a start the backup has to go on from its files.
  const flags = ['--snapshot-count=100', '--snapshot-catchup-entries=10'];
  const member = await startMember(context, { flags: [`--backup-url=${url}`, ...flags] });
  const history: Write[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    if (!member.isRunning) await member.start();
    history.push(...(await writeAndKill(member, url, round)));
    const dataDirectory = join(directory, 'restored');
    const newest = await restoreAndCompare(context, url, dataDirectory, history);
    assertOfTime(history, newest, Date.now());

    const [{ full, end } = assert.fail()] = await savedChains(url);
    const revision = dice.between(full.revision, end.revision);
    const byRevision = `--revision=${revision}`;
    assert.equal(
      await restoreAndCompare(context, url, dataDirectory, history, byRevision),
      revision,
    );
    // Also one at which no member was alive.
    const firstSavedMs = history.find(({ savedMs }) => savedMs)?.savedMs ?? assert.fail();
    const unixMs = dice.between(firstSavedMs, end.unixMs);
    const at = `--at=${new Date(unixMs).toISOString()}`;
    assertOfTime(
      history,
      await restoreAndCompare(context, url, dataDirectory, history, at),
      unixMs,
    );
  }
  assert.equal((await savedChains(url)).length, 1);
  assert.equal((await etcdutl('backup', 'verify', url)).exitCode, 0);
});
