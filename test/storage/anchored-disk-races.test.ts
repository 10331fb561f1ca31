/** A member pauses within a call to its disk, and meanwhile its directories get the content of a copy. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { AnchoredDisk } from '../../src/storage/anchored-disk.js';
import { anchorsOf, type TakeAnchor } from '../../src/storage/anchors.js';
import { type Disk, nodeDisk } from '../../src/storage/disk.js';
import { writeBlocks, writeSmallFile } from '../../src/storage/write-blocks.js';
import { recordingLogger } from '../peer/support/test-member.js';
import { temporaryDirectory } from '../support/directories.js';
import { ManualClock } from '../support/manual-clock.js';
import { needsLinux } from '../support/platforms.js';
import { waitUntil } from '../support/wait.js';

const ALIASES = needsLinux('paths through /proc/self/fd');
const GONE = { code: 'ENOENT' };
/** Only those of these directories: the test runner opens files of its own while the first test runs. */
const descriptorsIn = (directories: string[]): string[] =>
  fs.readdirSync('/proc/self/fd').flatMap((name) => {
    try {
      const path = fs.readlinkSync(`/proc/self/fd/${name}`);
      return directories.some((directory) => path.startsWith(directory)) ? path : [];
    } catch {
      // It has been closed since it was listed, like that of the listing itself.
      return [];
    }
  });
const segment = (number: number): string => `wal/000000000000000${number}-0000000000000000.wal`;
const FILES = [
  segment(0),
  segment(1),
  'data/member/timeline',
  'data/member/snap/db',
  'data/member/backend/000005.ldb',
  'data/member/backend/STARTS',
  'data/member/backend/metadata/CURRENT',
];

function fill(root: string, text: string, names = FILES): void {
  for (const name of names) {
    fs.mkdirSync(dirname(join(root, name)), { recursive: true });
    fs.writeFileSync(join(root, name), text);
  }
}

const contentOf = (root: string): string[] =>
  fs
    .readdirSync(root, { recursive: true, encoding: 'utf8' })
    .sort()
    .map((name) => [name, join(root, name)] as const)
    .map(([name, path]) =>
      fs.statSync(path).isFile() ? `${name} ${fs.readFileSync(path)}` : name,
    );

/** A member's disk in `live`. It calls `hooks.step` before and after each thing that it asks of the system. */
async function setUp(t: TestContext, system: Disk = nodeDisk) {
  const live = temporaryDirectory(t);
  const at = (name: string): string => join(live, name);
  const hooks = { step: (): unknown => undefined, looked: (): unknown => undefined };
  const stepped =
    <Args extends unknown[], Result>(call: (...args: Args) => Promise<Result>) =>
    async (...args: Args): Promise<Result> => {
      await hooks.step();
      return await call(...args).finally(() => hooks.step());
    };
  const { open, exists, makeDirectory, readDirectory, rename, link, remove, removeTree } = system;
  const calls = { open, exists, makeDirectory, readDirectory, rename, link, remove, removeTree };
  const steps = Object.entries(calls).map(([name, call]) => [name, stepped(call as never)]);
  const takeAnchor: TakeAnchor = stepped(async (path) => {
    const anchor = await anchorsOf(process.platform)(path);
    return (
      anchor && { ...anchor, compare: (name) => anchor.compare(name).finally(() => hooks.looked()) }
    );
  });
  const clock = new ManualClock();
  fill(live, 'own');
  const disk = await AnchoredDisk.open(
    { dataDir: at('data'), walDir: at('wal') },
    {
      disk: { ...system, ...Object.fromEntries(steps) },
      takeAnchor,
      clock,
      logger: recordingLogger([]),
    },
  );
  t.after(() => disk.close());
  await (await disk.open(at(segment(1)), 'write')).close();
  return { live, at, disk, hooks, clock, ...layoutOf(at('data'), at('wal')) };
}

type Member = Awaited<ReturnType<typeof setUp>>;
type Change = (member: Member) => Promise<unknown>;

async function write(disk: Disk, path: string, mode: 'write' | 'create'): Promise<void> {
  const file = await disk.open(path, mode, { writesThrough: true });
  await writeBlocks(file, [Buffer.from('late')]).finally(() => file.close());
}

const CHANGES = {
  'writing the timeline file': ({ disk, timelineFile }) => writeSmallFile(disk, timelineFile, 'x'),
  async 'beginning a segment'({ disk, at }) {
    await write(disk, at('wal/0.tmp'), 'create');
    await disk.rename(at('wal/0.tmp'), at(segment(2)));
  },
  'opening a segment': ({ disk, at }) => write(disk, at(segment(1)), 'write'),
  'purging a segment': ({ disk, at }) => disk.remove(at(segment(0))),
  'creating a directory': ({ disk, scratchDirectory }) => disk.makeDirectory(scratchDirectory),
  'setting the store aside': ({ disk, backendPath, damagedBackend }) =>
    disk.rename(backendPath, damagedBackend),
  async 'opening a LevelDB'({ disk, backendPath }) {
    const pinned = await disk.pin(join(backendPath, 'metadata'));
    try {
      fs.writeFileSync(join(pinned.path, 'CURRENT'), 'late');
    } finally {
      await pinned.release();
    }
  },
  'emptying a file of the store': ({ disk, backendPath }) =>
    write(disk, join(backendPath, 'STARTS'), 'create'),
  'removing a table': ({ disk, backendPath }) => disk.remove(join(backendPath, '000005.ldb')),
  'removing a directory of the store': ({ disk, backendPath }) =>
    disk.removeTree(join(backendPath, 'metadata')),
  'linking a table': ({ disk, backendPath, snapDirectory }) =>
    disk.link(join(backendPath, '000005.ldb'), join(snapDirectory, '000005.ldb')),
  'renaming a snapshot': ({ disk, snapDirectory }) =>
    disk.rename(join(snapDirectory, 'db'), join(snapDirectory, 'db.etcd')),
} satisfies Record<string, Change>;

type Clear = (path: string, old: string) => void;
const CLEARINGS: Record<string, Clear> = {
  moved: (path, old) => fs.renameSync(path, old),
  deleted: (path) => fs.rmSync(path, { recursive: true }),
};

/** Runs a change once for each of its steps, with the exchange at that step, and once without. */
async function atEveryStep(
  t: TestContext,
  change: Change,
  exchange: (member: Member, old: string) => void,
): Promise<void> {
  for (let pausedStep = 1; ; pausedStep++) {
    const member = await setUp(t);
    const old = temporaryDirectory(t);
    const directories = [member.live, old].map((path) => fs.realpathSync(path));
    assert.notDeepEqual(descriptorsIn(directories), []);
    let steps = 0;
    let copy: string[] | undefined;
    member.hooks.step = () => {
      if (++steps !== pausedStep) return;
      exchange(member, old);
      copy = contentOf(member.live);
    };
    const failure = await change(member).then(
      () => undefined,
      (error) => error,
    );
    member.hooks.step = () => {};
    const replaced = await member.disk.findReplaced();
    await member.disk.close();
    const step = `step ${pausedStep}`;
    assert.deepEqual(descriptorsIn(directories), [], step);
    if (copy === undefined)
      return assert.deepEqual([failure, replaced, steps > 0], [undefined, undefined, true]);
    if (failure) assert.equal(failure.code, 'ENOENT', failure.stack);
    assert.notEqual(replaced, undefined, step);
    assert.deepEqual(contentOf(member.live), copy, step);
    assert.ok(!contentOf(old).some((line) => line.endsWith(' copy')), step);
  }
}

function clearAll(directories: string[], old: string, clear = fs.renameSync as Clear): void {
  for (const directory of directories)
    for (const entry of fs.readdirSync(directory)) clear(join(directory, entry), join(old, entry));
}

function exchangeAll(member: Member, old: string, clear?: Clear): void {
  clearAll([member.walDirectory, member.memberDirectory], old, clear);
  fill(member.live, 'copy');
}

test(
  'a file of the store is not written if the files of directories that stay are exchanged',
  ALIASES,
  (t) =>
    atEveryStep(
      t,
      ({ disk, backendPath }) => write(disk, join(backendPath, 'STARTS'), 'write'),
      ({ live, at }) => {
        for (const name of FILES) fs.rmSync(at(name));
        fill(live, 'copy');
      },
    ),
);

for (const [name, change] of Object.entries(CHANGES)) {
  for (const [how, clear] of Object.entries(CLEARINGS)) {
    test(`content that is ${how} at any step of ${name} leaves the copy whole`, ALIASES, (t) =>
      atEveryStep(t, change, (member, old) => exchangeAll(member, old, clear)),
    );
  }
}

for (const name of ['beginning a segment', 'opening a segment', 'purging a segment'] as const) {
  test(`a WAL that alone is exchanged at any step of ${name} is left whole`, ALIASES, (t) =>
    atEveryStep(t, CHANGES[name], (member, old) => {
      clearAll([member.walDirectory], old);
      fill(member.live, 'copy', [segment(0), segment(1), segment(2)]);
    }),
  );
}

test("the copy's directory is not taken for the one just created", ALIASES, (t) =>
  atEveryStep(t, CHANGES['creating a directory'], (member, old) => {
    exchangeAll(member, old);
    fill(member.live, 'copy', ['data/member/scratch/db']);
  }),
);

test("the copy's file is not taken for the one just created", ALIASES, async (t) => {
  const member = await setUp(t);
  member.hooks.step = () => {
    if (!fs.existsSync(member.sizeFile)) return;
    member.hooks.step = () => {};
    exchangeAll(member, temporaryDirectory(t));
    fs.writeFileSync(member.sizeFile, 'copy');
  };
  await assert.rejects(member.disk.open(member.sizeFile, 'create'), GONE);
  assert.equal(fs.readFileSync(member.sizeFile, 'utf8'), 'copy');
});

test('a check that has looked before the exchange confirms no change', ALIASES, async (t) => {
  const member = await setUp(t);
  const { disk, hooks, clock } = member;
  const waiting: (() => void)[] = [];
  let other: Promise<unknown> | undefined;
  hooks.step = async () => {
    hooks.step = () => {};
    hooks.looked = () => new Promise<void>((resolve) => waiting.push(resolve));
    clock.advance(1000);
    other = disk.exists(member.sizeFile);
    await waitUntil(
      'a look at the three roots and the three sentinels',
      () => waiting.length === 6,
    );
    hooks.looked = () => {};
    exchangeAll(member, temporaryDirectory(t));
    // The other call's check ends only after the file has been created in the copy.
    hooks.step = () => {
      for (const resolve of waiting) setImmediate(resolve);
    };
  };
  await assert.rejects(disk.open(member.sizeFile, 'create'), GONE);
  await other;
  assert.equal(fs.existsSync(member.sizeFile), false);
});

test('a store that has been moved away is not changed', ALIASES, async (t) => {
  const { disk, backendPath } = await setUp(t);
  const kept = join(temporaryDirectory(t), 'kept');
  fs.renameSync(backendPath, kept);
  const content = contentOf(kept);
  await assert.rejects(disk.open(join(backendPath, 'DAMAGED'), 'create'), GONE);
  await disk.removeTree(join(backendPath, 'STARTS'));
  assert.deepEqual(contentOf(kept), content);
  fs.renameSync(kept, backendPath);
  await disk.remove(join(backendPath, 'STARTS'));
});

test('a WAL within `snap` is found again when that is put back', ALIASES, async (t) => {
  const dataDir = temporaryDirectory(t);
  const { snapDirectory } = layoutOf(dataDir);
  fill(snapDirectory, 'own', [segment(0)]);
  // Each check comes so late that it compares the roots too.
  let nowMs = 0;
  const disk = await AnchoredDisk.open(
    { dataDir, walDir: join(snapDirectory, 'wal') },
    {
      disk: nodeDisk,
      takeAnchor: anchorsOf(process.platform),
      clock: { nowMs: () => (nowMs += 100) },
      logger: recordingLogger([]),
    },
  );
  t.after(() => disk.close());
  await write(disk, join(snapDirectory, segment(0)), 'write');
  fs.renameSync(snapDirectory, `${snapDirectory}.moved`);
  for (let count = 0; count < 2; count++) await disk.findReplaced();
  fs.renameSync(`${snapDirectory}.moved`, snapDirectory);
  assert.equal(await disk.findReplaced(), undefined);
});

test('a purge that misses its segment does not try again in the copy', ALIASES, async (t) => {
  const { disk, hooks, at, live, walDirectory } = await setUp(t);
  hooks.step = () => {
    clearAll([walDirectory], temporaryDirectory(t));
    hooks.step = () => {
      hooks.step = () => {};
      fill(live, 'copy', [segment(0)]);
    };
  };
  await assert.rejects(disk.remove(at(segment(0))), GONE);
  assert.equal(fs.readFileSync(at(segment(0)), 'utf8'), 'copy');
});

test('a segment whose removal fails keeps its name, for the next purge', async (t) => {
  const remove = () => Promise.reject(Object.assign(new Error('I/O error'), { code: 'EIO' }));
  const { disk, at, live } = await setUp(t, { ...nodeDisk, remove });
  const content = contentOf(live);
  await assert.rejects(disk.remove(at(segment(0))), { code: 'EIO' });
  assert.deepEqual(contentOf(live), content);
});

test('a purged segment leaves nothing behind, also on a disk too full for a rename', async (t) => {
  const rename = () => Promise.reject(Object.assign(new Error('no space'), { code: 'ENOSPC' }));
  for (const system of [nodeDisk, { ...nodeDisk, rename }]) {
    const { disk, at, live } = await setUp(t, system);
    const expected = contentOf(live).filter((line) => !line.includes('0000000000000000-'));
    await disk.remove(at(segment(0)));
    assert.deepEqual(contentOf(live), expected);
  }
});

test('a call under way keeps its way into a store that is set aside', ALIASES, async (t) => {
  const { live, disk, hooks, backendPath, damagedBackend } = await setUp(t);
  const openDescriptors = (): number => descriptorsIn([fs.realpathSync(live)]).length;
  const descriptors = openDescriptors();
  hooks.step = async () => {
    hooks.step = () => {};
    await disk.rename(backendPath, damagedBackend);
    await disk.makeDirectory(backendPath);
  };
  await disk.remove(join(backendPath, 'STARTS'));
  assert.deepEqual(fs.readdirSync(damagedBackend).sort(), ['000005.ldb', 'metadata']);
  assert.equal(openDescriptors(), descriptors);
});
