import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Disk, nodeDisk } from '../../src/storage/disk.js';
import {
  type BlockCounts,
  MOUNTS_VALID_MS,
  SpaceMeter,
  type SpaceSource,
} from '../../src/storage/file-system-space.js';
import { spaceIn } from '../../src/storage/free-bytes.js';
import { temporaryDirectory } from '../support/directories.js';

const MIB = 2 ** 20;
/** 1,000 MiB, of which 10 are free for all, 100 are the reserve, and 16 are for ext4 itself. */
const EXT4 = { type: 0xef53, bsize: 4096, blocks: 256_000, bfree: 126 * 256, bavail: 10 * 256 };
const VIRTIOFS = { type: 0x65735546, bsize: MIB, blocks: 25_600, bfree: 2560, bavail: 2560 };
const CAPABLE = '0000000001000000';
const HOST = {
  user: 0,
  groups: '',
  capabilities: '00000000a80425fb',
  map: '         0          0 4294967295\n',
  mounted: 'ext4 /dev/sda1 rw',
};

function subject(counts: BlockCounts, changes: Partial<typeof HOST> = {}) {
  const host = { ...HOST, ...changes };
  const time = { nowMs: 0 };
  const source: SpaceSource = {
    statfs: async () => counts,
    deviceOf: async () => '8:1',
    async readOwn(name) {
      const ids = `\t7\t7\t7\t${host.user}`;
      if (name === 'status')
        return `Uid:${ids}\nGid:${ids}\nGroups:\t${host.groups}\nCapEff:\t${host.capabilities}\n`;
      if (name !== 'mountinfo') return host.map;
      return `20 1 8:2 / / rw - ext4 /dev/sda2 rw\n21 20 8:1 /etcd /data rw shared:1 - ${host.mounted}\n`;
    },
  };
  const meter = new SpaceMeter(
    { platform: 'linux' },
    { source, clock: { nowMs: () => time.nowMs } },
  );
  const freeMib = async () => (await meter.measure('/data')).freeBytes / MIB;
  return { host, time, source, meter, freeMib };
}

const FOR_USER = 'ext4 /dev/sda1 rw,resuid=1000';
const FOR_GROUP = 'ext4 /dev/sda1 rw,resgid=50';
const RESERVES: [who: string, Partial<typeof HOST>, freeMib: number][] = [
  ['root', {}, 110],
  ['root on ext3', { mounted: 'ext3 /dev/sda1 rw' }, 110],
  ['a user', { user: 1000 }, 10],
  ["a user in root's group", { user: 1000, groups: '0 ' }, 10],
  ['a user with CAP_SYS_RESOURCE', { user: 1000, capabilities: CAPABLE }, 110],
  ['the user of the reserve', { user: 1000, mounted: FOR_USER }, 110],
  ["root beside a user's reserve", { mounted: FOR_USER }, 10],
  ['the group of the reserve', { user: 1000, groups: '4 50 ', mounted: FOR_GROUP }, 110],
  ['another group', { user: 1000, groups: '5 ', mounted: FOR_GROUP }, 10],
  [
    'root of a rootless container',
    { map: '0 1000 1\n1 100000 65536\n', capabilities: CAPABLE },
    10,
  ],
  ['a container of the user of the reserve', { map: '0 1000 1\n', mounted: FOR_USER }, 110],
  ['a user without a mapping', { map: '' }, 10],
  ['root on a share of an ext4', { mounted: '9p share rw' }, 10],
];

for (const [who, host, freeMib] of RESERVES) {
  test(`of 10 MiB and a reserve of 100, ${who} may use ${freeMib}`, async () => {
    assert.equal(await subject(EXT4, host).freeMib(), freeMib);
  });
}

test('what ext4 keeps for itself is free for nobody', async () => {
  assert.equal(await subject({ ...EXT4, bfree: 17 * 256, bavail: 0 }).freeMib(), 1);
  assert.equal(await subject({ ...EXT4, bfree: 15 * 256, bavail: 0 }).freeMib(), 0);
  assert.equal(await subject({ ...EXT4, bfree: 12 * 256 }).freeMib(), 10);
});

test('on btrfs, NFS and an overlay, root has what everybody has', async () => {
  for (const type of [0x9123683e, 0x6969, 0x794c7630])
    assert.equal(await subject({ ...EXT4, type }).freeMib(), 10);
});

test('a remount is noticed, and a failure to read the mounts changes nothing', async () => {
  const { host, time, source, freeMib } = subject(EXT4, { mounted: FOR_USER });
  assert.equal(await freeMib(), 10);
  host.mounted = HOST.mounted;
  time.nowMs += MOUNTS_VALID_MS;
  assert.equal(await freeMib(), 110);
  source.readOwn = () => Promise.reject(new Error('too many open files'));
  time.nowMs += MOUNTS_VALID_MS;
  assert.equal(await freeMib(), 110);
});

test('after a failure to read the mounts, the next measurement tries again', async () => {
  const { source, freeMib } = subject(EXT4);
  const { readOwn } = source;
  source.readOwn = () => Promise.reject(new Error('too many open files'));
  assert.equal(await freeMib(), 10);
  source.readOwn = readOwn;
  assert.equal(await freeMib(), 110);
});

test('a repeated measurement takes only a statfs', async () => {
  const { time, source, freeMib } = subject(EXT4);
  await freeMib();
  let calls = 0;
  const count = async (): Promise<string> => `${calls++}`;
  Object.assign(source, { readOwn: count, deviceOf: count });
  time.nowMs += 30_000;
  assert.deepEqual([await freeMib(), calls], [110, 0]);
});

test('blocks are counted in frsize', async () => {
  assert.deepEqual(await subject({ ...VIRTIOFS, frsize: 4096 }).meter.measure('/data'), {
    freeBytes: 10 * MIB,
    reservedBytes: 0,
    sizeBytes: 100 * MIB,
  });
});

test('a file system that reports no size is not taken for a full one', async () => {
  const empty = { type: 0, bsize: 4096, blocks: 0, bfree: 0, bavail: 0 };
  assert.equal(await subject(empty).freeMib(), Infinity);
  assert.equal(await subject({ ...empty, blocks: 100 }).freeMib(), 0);
  assert.equal(await subject({ ...empty, blocks: 100, bavail: 2 }).freeMib(), 8192 / MIB);
});

test("a write that succeeds because somebody has made space is no right to root's reserve", async (context) => {
  const reports = [0, MIB];
  const disk: Disk = {
    ...nodeDisk,
    freeBytes: async () => reports.shift() ?? assert.fail(),
    reservedBytes: async () => 1000 * MIB,
  };
  assert.equal((await spaceIn(disk, temporaryDirectory(context))).freeBytes, MIB);
});
