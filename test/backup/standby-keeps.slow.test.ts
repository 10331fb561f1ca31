import assert from 'node:assert/strict';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { openStorage } from '../../src/backup/index.js';
import { writeLineage } from '../../src/backup/lineage.js';
import { systemClock } from '../../src/base/clock.js';
import { silentLogger } from '../../src/base/logger.js';
import { openParts } from '../../src/cli/etcdutl/backup-parts.js';
import { promoteStandby } from '../../src/recovery/backup/index.js';
import { StandbyDirectory } from '../../src/recovery/backup/standby/directory.js';
import { Standby } from '../../src/recovery/backup/standby/standby.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';
import { comeBackEmpty, connect, etcdutl, savedChains, untilHealth, untilSaved } from './saved.js';

const BOOTSTRAP = {
  name: 'a',
  initialMembers: [{ name: 'a', peerUrls: ['http://localhost:2380'] }],
  initialClusterToken: 'promoted',
};

/** A standby of the backup in `directory`, which is driven step by step. */
async function standbyOf(t: TestContext, dir: string) {
  const url = pathToFileURL(dir).href;
  const parts = await openParts(url, '');
  const tools = { ...parts, disk: nodeDisk, clock: systemClock, logger: silentLogger };
  const directory = new StandbyDirectory(temporaryDirectory(t), tools);
  const [cluster = ''] = readdirSync(dir);
  await directory.create();
  const follow = async (disk = nodeDisk, limit = {}): Promise<Standby> => {
    const own = { ...tools, disk };
    const standby = await Standby.open(cluster, new StandbyDirectory(directory.dataDir, own), own);
    await standby.resynchronize(limit).finally(() => standby.close());
    return standby;
  };
  const promote = async (): Promise<number> => {
    const targets = { dataDir: directory.dataDir, walDir: '', handOver: async () => {} };
    const how = { isForced: true, position: undefined, revisionBump: 0, timeoutMs: 0 };
    return (await promoteStandby({ ...BOOTSTRAP, ...targets, ...how }, tools)).revision;
  };
  const { state } = await follow();
  return { url, directory, backend: directory.backendOf(state ?? assert.fail()), follow, promote };
}

function damageTables(dir: string): void {
  for (const name of readdirSync(dir).filter((each) => each.endsWith('.ldb'))) {
    writeFileSync(join(dir, name), readFileSync(join(dir, name)).fill(7, 4, 12));
  }
}

test('a standby keeps the data of a lost member', async (t) => {
  const dir = temporaryDirectory(t);
  const url = pathToFileURL(dir).href;
  const member = await startMember(t, { flags: [`--backup-url=${url}`] });
  const write = async (...keys: string[]): Promise<void> => {
    const client = connect(t, member);
    for (const key of keys) await client.put(key, 'value');
    await waitUntil('a base', async () => (await savedChains(url)).length === lives);
    await member.stop();
  };
  let lives = 1;
  await write('a', 'b', 'c');
  const copy = (): string => {
    const target = temporaryDirectory(t);
    cpSync(dir, target, { recursive: true });
    return target;
  };
  const wiped = copy();
  const [kept, moved, lone] = [
    await standbyOf(t, dir),
    await standbyOf(t, dir),
    await standbyOf(t, wiped),
  ];
  await comeBackEmpty(member);
  lives++;
  await untilHealth(member, /backup warning.*run: etcdutl backup accept/);
  await write('new');

  await t.test('when the member comes back empty, and so does a restore', async () => {
    assert.equal((await kept.follow()).state?.revision, 4);
    assert.equal(await kept.promote(), 4);
    const restore = async (...flags: string[]) =>
      (await etcdutl('backup', 'restore', url, `--data-dir=${temporaryDirectory(t)}`, ...flags))
        .stdout;
    const [, flag = ''] =
      /holds revision 4,.*(--history=\S+)/s.exec(await restore()) ?? assert.fail();
    assert.match(await restore(flag), /holds revision 2,/);
  });

  await t.test('when the backup was lost too', async () => {
    const [cluster = ''] = readdirSync(dir);
    const timeline = readdirSync(join(dir, cluster)).at(-1) ?? '';
    rmSync(join(wiped, cluster), { recursive: true });
    const filter = (path: string): boolean => !path.endsWith('-unrelated');
    cpSync(join(dir, cluster, timeline), join(wiped, cluster, timeline), {
      recursive: true,
      filter,
    });
    const storage = await openStorage(pathToFileURL(wiped).href, {});
    await writeLineage(storage, { cluster, timeline }, { root: timeline, kind: 'main' });
    await assert.rejects(lone.follow(), /does not continue the data/);
    assert.equal(await lone.promote(), 4);
  });

  for (const [what, damage] of Object.entries<(backend: string) => void>({
    'its store is damaged': damageTables,
    'its store is gone': (backend) => rmSync(dirname(backend), { recursive: true }),
    'its state is damaged': (backend) => writeFileSync(join(backend, '../../state.json'), '{"in'),
    'its lock is damaged': (backend) => {
      mkdirSync(join(backend, '../../lock'));
      writeFileSync(join(backend, '../../lock/CURRENT'), 'damaged');
    },
  })) {
    await t.test(`when ${what}`, async () => {
      const { backend, promote } = await standbyOf(t, dir);
      damage(backend);
      assert.equal(await promote(), 4);
    });
  }

  await t.test('also in a damaged store, until the backup has replaced that', async () => {
    const own = copy();
    const { backend, follow, promote } = await standbyOf(t, own);
    damageTables(backend);
    rmSync(own, { recursive: true });
    await assert.rejects(promote(), /run: etcdutl snapshot salvage/);
    assert.ok(existsSync(backend));
    cpSync(dir, own, { recursive: true });
    assert.equal((await follow()).state?.revision, 4);
    assert.ok(!existsSync(backend));
    assert.deepEqual(readdirSync(join(backend, '../../..')), ['member.part', 'standby']);
  });

  await t.test('until a person runs the printed command, and the next store is whole', async () => {
    const [, command = ''] = /run: etcdutl (.*)/.exec((await moved.follow()).warning ?? '') ?? [];
    assert.match((await etcdutl('backup', 'accept', url, '--history=1')).stderr, /no timeline "1"/);
    assert.equal((await etcdutl(...command.split(' '))).exitCode, 0);
    const removeTree = (path: string): Promise<void> => {
      // The file of the full backup goes when the store is made.
      if (path.endsWith('backend.db')) damageTables(path.slice(0, -'.db'.length));
      return nodeDisk.removeTree(path);
    };
    await assert.rejects(moved.follow({ ...nodeDisk, removeTree }));
    assert.equal((await moved.directory.readState())?.revision, 4);
    assert.ok(existsSync(moved.backend));
    assert.equal((await moved.follow()).state?.revision, 2);
    assert.equal((await moved.directory.listStores()).length, 1);
  });
});

test('a standby keeps writes that the backup has lost', async (t) => {
  const [full, short, restored] = [
    temporaryDirectory(t),
    temporaryDirectory(t),
    temporaryDirectory(t),
  ];
  const url = pathToFileURL(full).href;
  const copy = (from: string, to: string): void => cpSync(from, to, { recursive: true });
  const flags = [
    `--backup-url=${url}`,
    `--initial-restore-url=${url}`,
    '--initial-restore-optional',
  ];
  const member = await startMember(t, { flags });
  await untilSaved(url, await connect(t, member).put('saved', 'word'));
  await member.stop();
  copy(full, short);
  await member.start();
  await untilSaved(url, await connect(t, member).put('lost', 'word'));
  await member.stop();
  const before = temporaryDirectory(t);
  copy(full, before);
  for (const path of [full, member.dataDirectory]) rmSync(path, { recursive: true });
  copy(short, full);
  await member.start();
  await waitUntil('a base', async () => (await savedChains(url)).length === 2);
  await member.stop();
  copy(full, restored);
  const RESTORED_REVISION = 1_000_000_002;

  /** A standby at revision 3, whose backup then has only these files. */
  const standbyBefore = async (...backups: string[]) => {
    const dir = temporaryDirectory(t);
    copy(before, dir);
    const standby = await standbyOf(t, dir);
    rmSync(dir, { recursive: true });
    for (const backup of backups) copy(backup, dir);
    return { ...standby, dir };
  };
  /** Promotes, and runs the command that this prints. */
  const salvage = async ({ url, directory }: Awaited<ReturnType<typeof standbyOf>>) => {
    const dataDir = `--data-dir=${directory.dataDir}`;
    const { exitCode, stderr } = await etcdutl('backup', 'promote', url, dataDir, '--force');
    assert.equal(exitCode, 0, stderr);
    const [command] = /snapshot salvage [^"]+/.exec(stderr) ?? assert.fail(stderr);
    return (await etcdutl(...command.split(' '))).stdout;
  };

  await t.test('in a damaged store', async () => {
    const standby = await standbyBefore(short);
    writeFileSync(join(standby.backend, 'CURRENT'), 'damaged');
    assert.equal((await standby.follow()).state?.revision, 2);
    assert.match(await salvage(standby), /revision 3\b/);
  });

  await t.test('in a store without its state', async () => {
    const standby = await standbyBefore(short);
    await standby.directory.removeState();
    assert.match(await salvage(standby), /holds all of revision 3\b/);
  });

  await t.test('whichever rename fails', async () => {
    for (const failing of [1, 2, 3]) {
      const standby = await standbyBefore(short);
      await standby.directory.removeState();
      let count = 0;
      const rename = async (from: string, to: string): Promise<void> => {
        if (!to.includes('backend') && ++count === failing) throw new Error('killed');
        await nodeDisk.rename(from, to);
      };
      await assert.rejects(standby.follow({ ...nodeDisk, rename }), /killed/);
      assert.match(await salvage(standby), /holds all of revision 3\b/);
    }
  });

  await t.test('and waits rather than keep too many stores, but can be promoted', async () => {
    const standby = await standbyBefore(short);
    const repair = async () => {
      await standby.directory.removeState();
      await standby.follow(nodeDisk, { keptStores: 1 });
    };
    await repair();
    await assert.rejects(repair(), /too many old stores/);
    assert.match(await salvage(standby), /holds all of revision 3\b/);
  });

  await t.test('when the cluster restores itself without them', async () => {
    assert.equal(await (await standbyBefore(restored)).promote(), 3);
    const standby = await standbyBefore(restored);
    const refusal = await standby.follow().then(() => '', String);
    const [command] = /backup accept .*/.exec(refusal) ?? assert.fail(refusal);
    await etcdutl(...command.split(' '));
    assert.equal((await standby.follow()).state?.revision, RESTORED_REVISION);
    assert.match(await salvage(standby), /holds all of revision 3\b/);
  });

  await t.test('but follows once its history has expired', async () => {
    const standby = await standbyBefore(restored);
    const { cluster, timeline } = (await standby.directory.readState()) ?? assert.fail();
    rmSync(join(standby.dir, cluster, timeline), { recursive: true });
    assert.equal((await standby.follow()).state?.revision, RESTORED_REVISION);
    assert.match(await salvage(standby), /holds all of revision 3\b/);
  });

  await t.test('but none that the restore has only missed', async () => {
    const { follow, directory } = await standbyBefore(restored, before);
    assert.equal((await follow()).state?.revision, RESTORED_REVISION);
    assert.deepEqual(readdirSync(directory.dataDir), ['member.part', 'standby']);
  });
});
