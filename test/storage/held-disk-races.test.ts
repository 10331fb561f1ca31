/** A member pauses within a call to its disk, and meanwhile its directories get the content of a copy. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { layoutOf } from '../../src/base/layout.js';
import { type Disk, nodeDisk } from '../../src/storage/disk.js';
import { HeldDisk } from '../../src/storage/held-disk.js';
import { holdsOf, type TakeHold } from '../../src/storage/holds.js';
import { writeBlocks, writeSmallFile } from '../../src/storage/write-blocks.js';
import { recordingLogger } from '../peer/support/test-member.js';
import { temporaryDirectory } from '../support/directories.js';
import { ManualClock } from '../support/manual-clock.js';
import { needsLinux } from '../support/platforms.js';

const ALIASES = needsLinux('paths through /proc/self/fd');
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

function fill(root: string, text: string): void {
  for (const name of FILES) {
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
  const hooks = { step: (): unknown => undefined };
  const stepped =
    <Args extends unknown[], Result>(call: (...args: Args) => Promise<Result>) =>
    async (...args: Args): Promise<Result> => {
      await hooks.step();
      return await call(...args).finally(() => hooks.step());
    };
  const { open, exists, makeDirectory, readDirectory, rename, link, remove, removeTree } = system;
  const calls = { open, exists, makeDirectory, readDirectory, rename, link, remove, removeTree };
  const steps = Object.entries(calls).map(([name, call]) => [name, stepped(call as never)]);
  const takeHold: TakeHold = stepped(holdsOf(process.platform));
  fill(live, 'own');
  const disk = await HeldDisk.open(
    { dataDir: at('data'), walDir: at('wal') },
    {
      disk: { ...system, ...Object.fromEntries(steps) },
      takeHold,
      clock: new ManualClock(),
      logger: recordingLogger([]),
    },
  );
  t.after(() => disk.close());
  await (await disk.open(at(segment(1)), 'write')).close();
  return { live, at, disk, hooks, ...layoutOf(at('data'), at('wal')) };
}

type Member = Awaited<ReturnType<typeof setUp>>;

async function write(disk: Disk, path: string, mode: 'write' | 'create'): Promise<void> {
  const file = await disk.open(path, mode, { writesThrough: true });
  await writeBlocks(file, [Buffer.from('late')]).finally(() => file.close());
}

const CHANGES: Record<string, (member: Member) => Promise<unknown>> = {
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
};

const CLEARINGS: Record<string, (path: string, old: string) => void> = {
  moved: (path, old) => fs.renameSync(path, old),
  deleted: (path) => fs.rmSync(path, { recursive: true }),
};

for (const [name, change] of Object.entries(CHANGES)) {
  for (const [how, clear] of Object.entries(CLEARINGS)) {
    test(
      `content that is ${how} at any step of ${name} leaves the copy whole`,
      ALIASES,
      async (t) => {
        const copy = temporaryDirectory(t);
        fill(copy, 'copy');
        for (let pausedStep = 1; ; pausedStep++) {
          const member = await setUp(t);
          const old = temporaryDirectory(t);
          let steps = 0;
          member.hooks.step = () => {
            if (++steps !== pausedStep) return;
            for (const directory of [member.walDirectory, member.memberDirectory]) {
              for (const entry of fs.readdirSync(directory))
                clear(join(directory, entry), join(old, entry));
            }
            fill(member.live, 'copy');
          };
          const failure = await change(member).then(
            () => undefined,
            (error) => error,
          );
          if (steps < pausedStep) {
            assert.ifError(failure);
            assert.ok(steps > 0);
            return;
          }
          if (failure) assert.equal(failure.code, 'ENOENT', failure.stack);
          assert.deepEqual(contentOf(member.live), contentOf(copy), `step ${pausedStep}`);
          assert.ok(!contentOf(old).some((line) => line.endsWith(' copy')), `step ${pausedStep}`);
        }
      },
    );
  }
}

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
  const { disk, hooks, backendPath, damagedBackend } = await setUp(t);
  const descriptors = fs.readdirSync('/proc/self/fd').length;
  hooks.step = async () => {
    hooks.step = () => {};
    await disk.rename(backendPath, damagedBackend);
    await disk.makeDirectory(backendPath);
  };
  await disk.remove(join(backendPath, 'STARTS'));
  assert.deepEqual(fs.readdirSync(damagedBackend).sort(), ['000005.ldb', 'metadata']);
  assert.equal(fs.readdirSync('/proc/self/fd').length, descriptors);
});
