/** Data directories that are damaged, incomplete, taken or full. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { Auth, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { CleanupList } from '../support/cleanup.js';
import { defragmentFully } from '../support/defragment.js';
import { Dice } from '../support/dice.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { type Member, startMember } from '../support/member.js';
import { missingProgramNotice, oracleServer } from '../support/programs.js';
import { seed } from '../support/seed.js';
import { sampled } from '../support/size.js';
import { mountedDirectory, remount } from '../support/tmpfs.js';
import { waitUntil } from '../support/wait.js';
import { dropOldLog } from './support/damage.js';
import {
  backendDirectory,
  copyDataDirectory,
  snapDirectory,
  walDirectory,
} from './support/data-directory.js';
import { countKnownContent, type KnownWrite, writeKnownContent } from './support/known-content.js';
import { memberOn } from './support/members.js';
import { refusalOf, startOutcome } from './support/start-outcome.js';

const WRITES = 150;

interface Content {
  readonly dir: string;
  readonly writes: readonly KnownWrite[];
}

const suite = new CleanupList();
after(() => suite.run());

/** A data directory with known content in log and backend, as SIGKILL left it. */
async function makeContent(
  flags: readonly string[],
  finish: (member: Member) => Promise<void> = async () => {},
): Promise<Content> {
  const dir = join(temporaryDirectory(suite), 'data');
  const member = await startMember(suite, { dataDirectory: dir, flags });
  const writes = await writeKnownContent(member.clientAddress, WRITES, new Dice(seed));
  await finish(member);
  await member.kill();
  return { dir, writes };
}

/** Moves what is in LevelDB's log into its tables. */
async function defragment(member: Member): Promise<void> {
  const client = new EtcdClient(member.clientAddress);
  await defragmentFully(client, member.clientUrl);
  client.close();
}

/** A member on a copy of the content after `change` was made to it. */
async function memberOnChanged(
  context: TestContext,
  content: Content,
  change: (dir: string) => void,
): Promise<Member> {
  const dir = join(temporaryDirectory(context), 'data');
  copyDataDirectory(content.dir, dir);
  change(dir);
  return memberOn(context, dir);
}

/** Does something to each file of the backend whose name matches. */
function forFiles(dir: string, pattern: RegExp, change: (path: string) => void): void {
  for (const path of backendFiles(dir, pattern)) change(path);
}

function backendFiles(dir: string, pattern: RegExp): string[] {
  const names = readdirSync(backendDirectory(dir)).filter((name) => pattern.test(name));
  assert.ok(names.length > 0, `no ${pattern} in the backend`);
  return names.sort().map((name) => join(backendDirectory(dir), name));
}

const removeBackend = (dir: string): void => rmSync(backendDirectory(dir), { recursive: true });

function cutFile(path: string, share: number): void {
  truncateSync(path, Math.floor(readFileSync(path).length * share));
}

function flipBit(path: string, share: number): void {
  const bytes = readFileSync(path);
  const offset = Math.floor(bytes.length * share);
  bytes[offset] = (bytes[offset] ?? 0) ^ 0x10;
  writeFileSync(path, bytes);
}

describe(`a backend that is damaged or gone (seed ${seed})`, () => {
  /** The log goes back to the first entry. */
  let wholeLog: Content;
  /** The WAL was truncated, so that a part of the content is in the backend alone. */
  let cutLog: Content;

  before(async () => {
    wholeLog = await makeContent([]);
    cutLog = await makeContent(['--snapshot-count=40', '--snapshot-catchup-entries=5'], defragment);
    await dropOldLog(cutLog.dir);
  });

  test('the log alone brings everything back', async (context) => {
    const member = await memberOnChanged(context, wholeLog, removeBackend);
    await member.start();
    assert.equal(await countKnownContent(member, wholeLog.writes), WRITES);
  });

  for (const share of [0, 0.3, 0.99]) {
    test(`LevelDB's log cut at ${share}: the WAL makes up for it`, async (context) => {
      const member = await memberOnChanged(context, wholeLog, (dir) => {
        forFiles(dir, /\.log$/, (path) => cutFile(path, share));
      });
      await member.start();
      assert.equal(await countKnownContent(member, wholeLog.writes), WRITES);
    });
  }

  for (const share of [0.1, 0.5, 0.98]) {
    test(`a flipped bit in LevelDB's log at ${share}: all is served, or nothing`, (context) =>
      servesAllOrNothing(context, wholeLog, (dir) => {
        forFiles(dir, /\.log$/, (path) => flipBit(path, share));
      }));
  }

  test('a backend that is gone after the WAL was truncated is not taken for an empty one', async (context) => {
    const member = await memberOnChanged(context, cutLog, removeBackend);
    await requireRefused(member, /missing/);
    await requireRefused(member, /missing/);
  });

  test('without the log, the backend is not served', async (context) => {
    const member = await memberOnChanged(context, cutLog, (dir) =>
      rmSync(walDirectory(dir), { recursive: true }),
    );
    await requireRefused(member, /missing/);
    await requireRefused(member, /missing/);
  });

  const damages: Readonly<Record<string, (dir: string) => void>> = {
    'CURRENT removed': (dir) => rmSync(join(backendDirectory(dir), 'CURRENT')),
    'an empty CURRENT': (dir) => writeFileSync(join(backendDirectory(dir), 'CURRENT'), ''),
    'the manifest removed': (dir) => forFiles(dir, /^MANIFEST/, (path) => rmSync(path)),
    'the manifest cut': (dir) => forFiles(dir, /^MANIFEST/, (path) => cutFile(path, 0.5)),
    'a bit of the manifest flipped': (dir) =>
      forFiles(dir, /^MANIFEST/, (path) => flipBit(path, 0.5)),
    'the tables removed': (dir) => forFiles(dir, /\.ldb$/, (path) => rmSync(path)),
    'the tables cut': (dir) => forFiles(dir, /\.ldb$/, (path) => cutFile(path, 0.5)),
    'a bit of the tables flipped': (dir) => forFiles(dir, /\.ldb$/, (path) => flipBit(path, 0.4)),
    "LevelDB's logs removed": (dir) => forFiles(dir, /\.log$/, (path) => rmSync(path)),
  };
  for (const [name, damage] of sampled(Object.entries(damages), 5)) {
    test(`${name}: all is served, or nothing`, (context) =>
      servesAllOrNothing(context, cutLog, damage));
  }
});

async function servesAllOrNothing(
  context: TestContext,
  content: Content,
  damage: (dir: string) => void,
): Promise<void> {
  const member = await memberOnChanged(context, content, damage);
  const outcome = await startOutcome(member);
  if (outcome === 'serves') {
    assert.equal(await countKnownContent(member, content.writes), WRITES);
  } else {
    assert.ok(outcome.refusal.includes(member.dataDirectory), `no file named: ${outcome.refusal}`);
    context.diagnostic(`refused: ${outcome.refusal}`);
  }
}

async function requireRefused(member: Member, reason: RegExp): Promise<void> {
  const outcome = await startOutcome(member);
  assert.ok(outcome !== 'serves', 'the member serves');
  assert.match(outcome.refusal, reason);
  assert.ok(outcome.refusal.includes(member.dataDirectory), `no file named: ${outcome.refusal}`);
}

describe(`a data directory that cannot be used (seed ${seed})`, () => {
  test('one in use is refused, and its user is not disturbed', async (context) => {
    const first = await startMember(context);
    const writes = await writeKnownContent(first.clientAddress, 10, new Dice(seed));
    const second = await memberOn(context, first.dataDirectory);
    await requireRefused(second, /in use/);
    assert.equal(await countKnownContent(first, writes), 10);
    await first.kill();
    await first.start();
    assert.equal(await countKnownContent(first, writes), 10);
  });

  test('one of a real etcd is refused, and stays as it is', async (context) => {
    const dir = join(temporaryDirectory(context), 'data');
    mkdirSync(snapDirectory(dir), { recursive: true, mode: 0o700 });
    mkdirSync(walDirectory(dir), { mode: 0o700 });
    writeFileSync(join(snapDirectory(dir), 'db'), 'a database');
    writeFileSync(join(walDirectory(dir), '0000000000000000-0000000000000000.wal'), 'a log');
    await requireRefused(await memberOn(context, dir), /snap\/db/);
    const names = readdirSync(join(dir, 'member'), { recursive: true });
    assert.equal(names.length, 4, `${names}`);
  });

  test('one on which an etcd was started by mistake is served, with what that did', async (context) => {
    const etcd = oracleServer();
    if (etcd === undefined) return context.skip(missingProgramNotice('etcd'));
    const own = await startMember(context);
    const writes = await writeKnownContent(own.clientAddress, WRITES, new Dice(seed));
    await own.kill();
    // With the marker, no etcd starts.
    rmSync(join(snapDirectory(own.dataDirectory), 'db'));
    // Older releases than kvorum's do not know all of its log: they end, and leave their database.
    const strange = await memberOn(context, own.dataDirectory, [], etcd);
    const served = await strange.start().then(
      () => true,
      () => false,
    );
    if (served) {
      const dice = new Dice(seed);
      writes.push(...(await writeKnownContent(strange.clientAddress, 10, dice, WRITES + 1)));
      await requireRefused(await memberOn(context, own.dataDirectory), /used by a running etcd/);
    }
    await strange.stop();
    await own.start();
    assert.ok(own.output.includes(join(snapDirectory(own.dataDirectory), 'db')), own.output);
    assert.equal(await countKnownContent(own, writes), writes.length);
    context.diagnostic(`${etcd.label} ${served ? 'served' : 'did not serve'}`);
  });

  test('one that cannot be written is refused', async (context) => {
    const parent = unwritableDirectory(context);
    if (parent === undefined) return;
    const outcome = await startOutcome(await memberOn(context, join(parent, 'data')));
    assert.ok(outcome !== 'serves');
    assert.ok(outcome.refusal.includes(parent), outcome.refusal);
    assert.match(outcome.refusal, /EROFS|EACCES|read-only|permission denied/);
  });

  test('one with a content that can only be read is refused', async (context) => {
    const parent = mountedDirectory(context, 'size=100m');
    if (parent === undefined) return;
    const member = await memberOn(context, join(parent, 'data'));
    await member.start();
    const writes = await writeKnownContent(member.clientAddress, 10, new Dice(seed));
    await member.kill();
    remount(parent, 'ro,size=100m');
    const outcome = await startOutcome(member);
    assert.ok(outcome !== 'serves');
    assert.ok(outcome.refusal.includes(parent), outcome.refusal);
    remount(parent, 'rw,size=100m');
    await member.start();
    assert.equal(await countKnownContent(member, writes), 10);
    await member.kill();
  });

  test('a file in its place is refused', async (context) => {
    const path = join(temporaryDirectory(context), 'data');
    writeFileSync(path, 'not a directory');
    const outcome = await startOutcome(await memberOn(context, path));
    assert.ok(outcome !== 'serves');
    assert.ok(outcome.refusal.includes(path), outcome.refusal);
  });
});

describe(`a disk that another program fills at once (seed ${seed})`, () => {
  for (const [name, sizeMib] of [
    ['in the log', 30],
    ['in the backend or the log', 90],
  ] as const) {
    test(`${name}: the member says so and ends, and nothing acknowledged is lost`, (context) =>
      fillUp(context, sizeMib));
  }

  test('before the first start is through: the member says so', async (context) => {
    const parent = mountedDirectory(context, 'size=8k');
    if (parent === undefined) return;
    const outcome = await startOutcome(await memberOn(context, join(parent, 'data')));
    assert.ok(outcome !== 'serves');
    assert.match(outcome.refusal, /ENOSPC|space/i);
  });
});

async function fillUp(context: TestContext, sizeMib: number): Promise<void> {
  const parent = mountedDirectory(context, `size=${sizeMib}m`);
  if (parent === undefined) return;
  const member = await memberOn(context, join(parent, 'data'));
  await member.start();
  const takeAll = (): void => {
    const fill = () =>
      writeFileSync(join(parent, 'other'), Buffer.alloc(sizeMib << 20), { flag: 'a' });
    assert.throws(fill, /ENOSPC/);
  };
  const acknowledged = await putUntilRefused(member, sizeMib, takeAll);
  // It may have noticed that in time for the puts. Other entries it always writes.
  const other = new EtcdClient(member.clientAddress);
  await assert.rejects(async () => {
    for (let at = 0; at < 1000; at++) {
      takeAll();
      await other.call(Auth.methods.roleAdd, { name: `${at}`.padEnd(1000) });
    }
  });
  other.close();
  await refusalOf(member);
  // Still full: it serves what it has, or refuses; it does not hang.
  await startOutcome(member);
  await member.kill();
  remount(parent, `size=${sizeMib * 4}m`);
  await member.start();
  const client = new EtcdClient(member.clientAddress);
  const { kvs } = await client.range('big/');
  const present = new Set(kvs.map((kv) => kv.key.toString()));
  for (const key of acknowledged) assert.ok(present.has(key), `${key} was acknowledged`);
  assert.ok(kvs.every((kv) => kv.value.length === BIG_VALUE_BYTES));
  assert.ok(present.size <= acknowledged.length + WRITERS, 'there is more than was asked for');
  // A member that has noticed in time has logged an alarm, which ends by itself.
  await waitUntil('no alarm', async () => {
    const { alarms } = await client.call(Maintenance.methods.alarm, {});
    return alarms.length === 0;
  });
  await client.put('after', 'the flood');
  client.close();
  await member.kill();
}

const BIG_VALUE_BYTES = 100_000;
const WRITERS = 4;

/** Puts by several clients until none gets an answer any more; returns the acknowledged keys. */
async function putUntilRefused(
  member: Member,
  sizeMib: number,
  takeAll: () => void,
): Promise<string[]> {
  const client = new EtcdClient(member.clientAddress);
  const acknowledged: string[] = [];
  let number = 0;
  const limit = (sizeMib * 2 ** 20 * 2) / BIG_VALUE_BYTES;
  const write = async (): Promise<void> => {
    while (number < limit) {
      if (number === sizeMib) takeAll();
      const key = `big/${number++}`;
      try {
        await client.put(key, 'x'.repeat(BIG_VALUE_BYTES));
        acknowledged.push(key);
      } catch {
        return;
      }
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  client.close();
  assert.ok(number < limit, 'the disk did not fill up');
  return acknowledged;
}

/** A directory that nobody may write; undefined after the test was skipped where there is no way. */
function unwritableDirectory(context: TestContext): string | undefined {
  // For root there are no permissions, but there are mounts.
  if (process.getuid?.() === 0) return mountedDirectory(context, 'ro,size=1m');
  const dir = temporaryDirectory(context);
  chmodSync(dir, 0o500);
  return dir;
}
