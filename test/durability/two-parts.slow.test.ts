/** What a start, `verify` and a salvage make of revisions and metadata that do not belong together. */
import assert from 'node:assert/strict';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runEtcdutl } from '../../src/cli/etcdutl.js';
import { KV, Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { StagingDirectory } from '../../src/server/snapshots/staging.js';
import { nodeDisk } from '../../src/storage/disk.js';
import { newestSnapshotEntry } from '../../src/storage/wal/index.js';
import { connect } from '../backup/saved.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { backendOf, dropOldLog } from './support/damage.js';

async function etcdutl(...argv: string[]): Promise<string> {
  let text = '';
  const write = (bytes: string | Uint8Array): void => {
    text += bytes;
  };
  await runEtcdutl(argv, { write, writeError: write, showsProgress: false });
  return text;
}

const verify = (dataDir: string, ...flags: string[]) =>
  etcdutl('verify', `--data-dir=${dataDir}`, ...flags);
const salvage = (t: TestContext, dataDir: string) =>
  etcdutl('snapshot', 'salvage', join(temporaryDirectory(t), 'db'), `--data-dir=${dataDir}`);
const walOf = (dataDir: string): string => join(dataDir, 'member/wal');
const metadataOf = (dataDir: string): string => join(backendOf(dataDir), 'metadata');

function replace(path: string, source: string): void {
  rmSync(path, { recursive: true, force: true });
  cpSync(source, path, { recursive: true });
}

function copyOf(t: TestContext, dataDir: string): string {
  const copy = temporaryDirectory(t);
  cpSync(dataDir, copy, { recursive: true });
  // The rest of a segment is zeros.
  for (const name of readdirSync(walOf(copy)).filter((each) => each.endsWith('.wal')))
    truncateSync(join(walOf(copy), name), 1 << 16);
  return copy;
}

/** Damages the first entry of the WAL that has a text. */
function spoilWal(dataDir: string, text: string): string {
  const name = readdirSync(walOf(dataDir)).find((each) => each.endsWith('.wal')) ?? assert.fail();
  const bytes = readFileSync(join(walOf(dataDir), name));
  bytes.write('X', bytes.indexOf(text));
  writeFileSync(join(walOf(dataDir), name), bytes);
  return dataDir;
}

test('revisions, metadata and WAL of different moments', async (t) => {
  const member = await startMember(t, { flags: ['--snapshot-count=3'] });
  const after = async (work: (client: ReturnType<typeof connect>) => Promise<unknown>) => {
    await work(connect(t, member));
    await member.stop();
    const copy = copyOf(t, member.dataDirectory);
    await member.start();
    return copy;
  };
  const written = await after(async (client) => {
    for (const key of ['deleted', 'kept']) await client.put(key, 'value');
  });
  const leased = await after(async (client) => {
    for (let count = 0; count < 8; count++)
      await client.call(Lease.methods.leaseGrant, { ttl: 999 });
  });
  const deleted = await after(async (client) => {
    await client.delete('deleted');
    for (let count = 0; count < 8; count++) await client.put(`key ${count}`, 'value');
  });
  const purged = await after(async (client) => {
    await client.call(KV.methods.compact, { revision: 12, physical: true });
    await client.call(Maintenance.methods.defragment, {});
  });

  await t.test('verify finds no damage in a member that is being written to', async () => {
    const client = connect(t, member);
    let isWriting = true;
    const writing = (async () => {
      while (isWriting) {
        const revision = await client.put('busy', 'value');
        await client.call(KV.methods.compact, { revision, physical: true });
        await client.call(Maintenance.methods.defragment, {});
      }
    })();
    const texts: string[] = [];
    for (let round = 0; round < 10; round++) texts.push(await verify(member.dataDirectory));
    isWriting = false;
    await writing;
    await member.kill();
    for (const text of texts) assert.match(text, /^No damage/);
    assert.match(await verify(member.dataDirectory), /^No damage.*\n$/);
  });

  const mix = async (revisions: string, metadata: string, wal: string, reachesBack = false) => {
    const dataDir = copyOf(t, wal);
    replace(backendOf(dataDir), backendOf(revisions));
    replace(metadataOf(dataDir), metadataOf(metadata));
    if (!reachesBack) await dropOldLog(dataDir);
    return dataDir;
  };

  await t.test('a WAL that reaches back makes up for old metadata', async () => {
    const dataDir = await mix(deleted, written, deleted, true);
    assert.match(await verify(dataDir), /^No damage/);
    assert.match(await salvage(t, dataDir), /holds all of revision 12\n$/);
  });

  await t.test('a start repairs records that are back from its whole WAL', async () => {
    const dataDirectory = await mix(deleted, purged, purged, true);
    assert.match(await verify(dataDirectory), /deleted records of keys are back/);
    assert.match(await salvage(t, dataDirectory), /holds all of revision 12\n$/);
    const repaired = await startMember(t, { dataDirectory });
    assert.match(repaired.output, /repaired the store/);
    await repaired.stop();
  });

  const settings = /leases, users, roles, alarms, members and the compaction revision may be/;
  const cases: [string, () => Promise<string>, RegExp, RegExp[], RegExp?][] = [
    [
      'the metadata lacks only leases',
      () => mix(leased, written, leased),
      /a part of the data is missing/,
      [/holds all of revision 3/, settings, /\(revision 3\)\nnote: authentication may be off/],
      /back after/,
    ],
    [
      'the metadata lacks keys',
      () => mix(deleted, written, deleted),
      /a part of the data is missing/,
      [/holds a part of revision 12/, /keys after revision 3 /, /authentication may be off/],
      /back after/,
    ],
    [
      'the metadata lacks a compaction',
      () => mix(purged, written, purged),
      /1 record\(s\) of keys are missing/,
      [/holds a part of revision 12/, /back after their deletion/, /authentication may be off/],
    ],
    [
      'the WAL makes up for a part of the metadata',
      async () => spoilWal(await mix(deleted, written, deleted, true), 'key 4'),
      /wal: |a part of the data is missing/,
      [/holds a part of revision 12\n/, /keys after revision 8 /, /as old as .*\(revision 8\)/],
      /back after/,
    ],
    [
      'the WAL has the leases, but not a purged record',
      async () => spoilWal(await mix(purged, written, purged, true), 'deleted'),
      /1 record\(s\) of keys are missing/,
      [/holds a part of revision 12\n/, /back after/, /as old as .*\(revision 11\)/],
    ],
    [
      'the metadata is empty',
      async () => {
        const dataDir = await mix(purged, purged, purged);
        replace(metadataOf(dataDir), temporaryDirectory(t));
        return dataDir;
      },
      /metadata.CURRENT is missing/,
      [/holds a part of revision 12/, /back after/, settings, /authentication may be off/],
    ],
    [
      'the revisions lack a purge',
      () => mix(deleted, purged, purged),
      /are back/,
      [/holds a part of revision 12/, /have returned.*back after their deletion/],
      /authentication may be off/,
    ],
    [
      'the WAL lacks entries',
      () => mix(deleted, deleted, written, true),
      /a part of the WAL is missing/,
      [/holds all of revision 12/, /the end of the WAL is lost/],
    ],
  ];
  for (const [title, make, found, said, unsaid = /^$/] of cases) {
    await t.test(`if ${title}, verify and a salvage say so`, async () => {
      const dataDir = await make();
      assert.match(await verify(dataDir), found);
      const text = await salvage(t, dataDir);
      for (const pattern of said) assert.match(text, pattern);
      assert.doesNotMatch(text, unsaid);
    });
  }

  await t.test('verify reads the WAL of --wal-dir, and says if it has found none', async () => {
    const dataDir = await mix(leased, written, leased);
    const walDir = join(dataDir, 'elsewhere');
    renameSync(walOf(dataDir), walDir);
    assert.match(await verify(dataDir), /^No damage.*note: there is no WAL/s);
    assert.match(await verify(dataDir, `--wal-dir=${walDir}`), /a part of the data is missing/);
    mkdirSync(walOf(dataDir));
    assert.match(await verify(dataDir), /^No damage.*note: there is no WAL/s);
    assert.match(await verify(dataDir, `--wal-dir=${walOf(dataDir)}`), /its WAL is missing/);
  });

  await t.test('verify accepts a snapshot whose installation was interrupted', async () => {
    const dataDir = await mix(written, written, deleted);
    const { index } = await newestSnapshotEntry(nodeDisk, walOf(dataDir));
    const staging = new StagingDirectory(join(dataDir, 'member'), nodeDisk);
    replace(staging.finishedPath(index), backendOf(deleted));
    assert.match(await verify(dataDir), /^No damage/);
    rmSync(backendOf(dataDir), { recursive: true });
    assert.match(await verify(dataDir), /^No damage/);
  });
});
