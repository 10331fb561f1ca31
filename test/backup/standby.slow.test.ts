import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { Cluster, KV, Lease, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { RunningCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { freePorts } from '../support/ports.js';
import { repositoryRoot } from '../support/repository.js';
import { UNLESS_FULL } from '../support/size.js';
import { waitUntil } from '../support/wait.js';
import {
  assertAsKnown,
  assertOfTime,
  untilNextSaved,
  type Write,
  writeUntilGone,
} from './known-writes.js';
import { connect, etcdutl, followedRevision, untilSaved } from './saved.js';

const BUMP = 1_000_000_000;

function follow(t: TestContext, url: string, dataDir: string): RunningCommand {
  const argv = [join(repositoryRoot, 'bin/kvorum'), 'backup', 'follow', url, '--data-dir', dataDir];
  const follower = new RunningCommand(process.execPath, argv);
  t.after(() => follower.signal('SIGKILL'));
  return follower;
}

const statePath = (dataDir: string): string => join(dataDir, 'standby', 'state.json');
const stateOf = (dataDir: string) => JSON.parse(readFileSync(statePath(dataDir), 'utf8'));

async function untilFollowed(dataDir: string, revision: number): Promise<void> {
  const isThere = () => followedRevision(dataDir) >= revision;
  await waitUntil(`revision ${revision} in the standby`, isThere);
}

const promote = (url: string, dataDir: string, ...flags: string[]) =>
  etcdutl('backup', 'promote', url, `--data-dir=${dataDir}`, ...flags);

function newestSegment(directory: string): string {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  return join(directory, names.findLast((name) => name.endsWith('.gz')) ?? assert.fail());
}

/** A member that has saved one write. */
async function startSaved(t: TestContext) {
  const directory = temporaryDirectory(t);
  const url = pathToFileURL(directory).href;
  const member = await startMember(t, { flags: [`--backup-url=${url}`] });
  const client = connect(t, member);
  await untilSaved(url, await client.put('first', 'word'));
  return { directory, url, member, client };
}

describe('a standby', { concurrency: 3 }, () => {
  test('takes over from a member that is lost under load, but not before', async (t) => {
    const { url, member, client } = await startSaved(t);
    await client.call(Lease.methods.leaseGrant, { ttl: 600, id: 7n });
    const dataDirectory = temporaryDirectory(t);
    const history: Write[] = [];
    const writing = writeUntilGone(client, 'load', history);
    const follower = follow(t, url, dataDirectory);
    await untilFollowed(dataDirectory, 10);
    await client.call(KV.methods.compact, { revision: 5 });

    const refused = await promote(url, dataDirectory);
    assert.match(refused.stderr, /still writes to the backup: stop it first.* add --force/);
    await untilFollowed(dataDirectory, history.at(-1)?.revision ?? assert.fail());
    await untilNextSaved(url, history);
    await member.kill();
    await writing;

    const { stdout, stderr } = await promote(url, dataDirectory);
    const revision = Number(/holds revision (\d+)/.exec(stdout)?.[1] ?? assert.fail(stderr));
    assert.equal((await follower.end()).exitCode, 0);
    assert.deepEqual(readdirSync(dataDirectory), ['member']);
    assert.match(readFileSync(join(dataDirectory, 'member/snap/db'), 'utf8'), /a member of kvorum/);
    assertOfTime(history, revision, Date.now());

    const promoted = await startMember(t, { dataDirectory });
    assert.doesNotMatch(promoted.output, /reading all records/);
    const next = connect(t, promoted);
    assertAsKnown((await next.range('load')).kvs, history, revision);
    assert.equal(await next.put('on', 'it goes'), revision + BUMP + 1);
    await assert.rejects(
      next.call(KV.methods.range, { key: Buffer.from('a'), revision }),
      /compacted/,
    );
    assert.equal((await next.call(Lease.methods.leaseLeases, {})).leases[0]?.id, 7n);
    assert.equal((await next.call(Cluster.methods.memberList, {})).members.length, 1);
    assert.match((await promote(url, dataDirectory)).stderr, /is promoted already/);
  });

  test('of each member reaches the position of the first, although the old cluster goes on', {
    skip: UNLESS_FULL,
  }, async (t) => {
    const { url, client } = await startSaved(t);
    const ports = await freePorts(2);
    const urls = ports.map((port) => `http://127.0.0.1:${port}`);
    const cluster = `--initial-cluster=m0=${urls[0]},m1=${urls[1]}`;
    const directories = [temporaryDirectory(t), temporaryDirectory(t)] as const;
    const promoteMember = (number: 0 | 1, ...flags: string[]) => {
      const peer = `--initial-advertise-peer-urls=${urls[number]}`;
      return promote(url, directories[number], cluster, `--name=m${number}`, peer, ...flags);
    };
    const [, behind] = directories.map((directory) => follow(t, url, directory));
    await untilFollowed(directories[1], 2);
    behind?.signal('SIGKILL');
    await untilFollowed(directories[0], await client.put('second', 'word'));
    const { stdout, stderr } = await promoteMember(0, '--force');
    const same = /promote the other members with (.+)/.exec(stdout)?.[1] ?? assert.fail(stderr);
    await untilSaved(url, await client.put('third', 'word'));
    assert.match((await promoteMember(1, ...same.split(' '))).stdout, /holds revision 3,/);

    const members = await Promise.all(
      directories.map((dataDirectory, number) =>
        startMember(t, {
          name: `m${number}`,
          dataDirectory,
          peerPort: ports[number] ?? 0,
          flags: [cluster],
        }),
      ),
    );
    const hashes = new Set<number>();
    for (const next of members.map((member) => connect(t, member))) {
      assert.deepEqual(
        (await next.range('')).kvs.map(({ key }) => String(key)),
        ['first', 'second'],
      );
      hashes.add((await next.call(Maintenance.methods.hashKv, {})).hash);
    }
    assert.equal(hashes.size, 1);
  });

  test('follows a restored cluster, and can be forced when the backup is gone', {
    skip: UNLESS_FULL,
  }, async (t) => {
    const { directory, url, member, client } = await startSaved(t);
    const dataDirectory = temporaryDirectory(t);
    const follower = follow(t, url, dataDirectory);
    await untilFollowed(dataDirectory, await client.put('undone', 'word'));
    const second = await etcdutl('backup', 'follow', url, `--data-dir=${dataDirectory}`);
    assert.match(second.stderr, /another process uses the standby/);
    await member.kill();
    rmSync(member.dataDirectory, { recursive: true });
    const restored = await etcdutl(
      'backup',
      'restore',
      url,
      '--revision=2',
      `--data-dir=${member.dataDirectory}`,
      `--initial-cluster=default=${member.peerUrl}`,
      `--initial-advertise-peer-urls=${member.peerUrl}`,
    );
    assert.equal(restored.exitCode, 0, restored.stderr);
    await member.start();
    const revision = await connect(t, member).put('restored', 'word');
    await untilFollowed(dataDirectory, revision);
    await member.kill();
    follower.signal('SIGTERM');
    assert.equal((await follower.end()).exitCode, 5);
    await assert.rejects(startMember(t, { dataDirectory }), /backup promote/);

    renameSync(directory, join(temporaryDirectory(t), 'gone'));
    assert.match((await promote(url, dataDirectory)).stderr, /does not exist.* add --force/);
    mkdirSync(directory);
    assert.match(
      (await promote(url, dataDirectory)).stderr,
      /no files of the timeline.* add --force/,
    );
    assert.equal((await promote(url, dataDirectory, '--force')).exitCode, 0);
    const next = connect(t, await startMember(t, { dataDirectory }));
    assert.deepEqual(
      (await next.range('')).kvs.map(({ key }) => String(key)),
      ['first', 'restored'],
    );
    assert.equal(await next.put('on', 'it goes'), revision + BUMP + 1);
  });

  test('is not promoted past a damaged segment unless forced, and a failed promotion is repeated', async (t) => {
    const { directory, url, member, client } = await startSaved(t);
    const dataDirectory = temporaryDirectory(t);
    const follower = follow(t, url, dataDirectory);
    await untilFollowed(dataDirectory, 2);
    follower.signal('SIGKILL');
    await untilSaved(url, await client.put('lost', 'word'));
    await member.kill();
    writeFileSync(newestSegment(directory), 'damaged');
    assert.match((await promote(url, dataDirectory)).stderr, /missing or damaged.* add --force/);

    // The log is written last, and this link leads nowhere.
    const walDir = join(temporaryDirectory(t), 'wal');
    symlinkSync(join(walDir, '..', 'not', 'mounted'), walDir);
    const failed = await promote(url, dataDirectory, '--force', `--wal-dir=${walDir}`);
    assert.deepEqual([failed.exitCode, stateOf(dataDirectory).revisionBump], [1, BUMP]);
    const begunLog = temporaryDirectory(t);
    writeFileSync(join(begunLog, '0.tmp'), '');
    const refused = await promote(url, dataDirectory, `--wal-dir=${begunLog}`);
    assert.match(refused.stderr, /if it is from the interrupted promotion, empty it first/);
    assert.match((await promote(url, dataDirectory)).stdout, /holds revision 2,/);
    const next = connect(t, await startMember(t, { dataDirectory }));
    assert.equal(await next.put('on', 'it goes'), 2 + BUMP + 1);
  });

  test('gets past a lost segment with the full backup that replaces it', async (t) => {
    const { directory, url, client } = await startSaved(t);
    const dataDirectory = temporaryDirectory(t);
    const stopped = follow(t, url, dataDirectory);
    await untilFollowed(dataDirectory, 2);
    stopped.signal('SIGKILL');
    await stopped.end();
    const { store } = stateOf(dataDirectory);
    await untilSaved(url, await client.put('second', 'word'));
    rmSync(newestSegment(directory));
    follow(t, url, dataDirectory);
    await untilFollowed(dataDirectory, await client.put('third', 'word'));
    await waitUntil(
      'the old store to go',
      () => !existsSync(join(dataDirectory, 'standby', store)),
    );
  });

  test('completes a promotion that was killed before it noted a segment, or at its end', async (t) => {
    const { url, member, client } = await startSaved(t);
    const dataDir = temporaryDirectory(t);
    const follower = follow(t, url, dataDir);
    await untilFollowed(dataDir, 2);
    const earlier = stateOf(dataDir);
    await untilFollowed(dataDir, await client.put('second', 'word'));
    await member.kill();
    follower.signal('SIGKILL');
    await follower.end();
    const last = stateOf(dataDir);
    const line = `${dataDir} holds revision 3, of ${new Date(last.unixMs).toISOString()}\n`;
    writeFileSync(statePath(dataDir), JSON.stringify(earlier));
    assert.equal((await promote(url, dataDir, '--force')).stdout, line);

    for (const name of ['member.part', 'standby']) mkdirSync(join(dataDir, name));
    writeFileSync(statePath(dataDir), JSON.stringify({ ...last, revisionBump: BUMP }));
    assert.equal((await promote(url, dataDir)).stdout, line);
    assert.deepEqual(readdirSync(dataDir), ['member']);
  });

  test('does not begin to follow with a wrong key', async (t) => {
    const url = pathToFileURL(temporaryDirectory(t)).href;
    const keyFlag = (digit: string): string => {
      const path = join(temporaryDirectory(t), 'key');
      writeFileSync(path, digit.repeat(64));
      return `--backup-encryption-key-file=${path}`;
    };
    const [right, wrong] = [keyFlag('1'), keyFlag('2')];
    await startMember(t, { flags: [`--backup-url=${url}`, right] });
    const isSaved = async () => (await etcdutl('backup', 'verify', url, right)).exitCode === 0;
    await waitUntil('a base', isSaved);
    const dataDir = `--data-dir=${temporaryDirectory(t)}`;
    const { exitCode, stderr } = await etcdutl('backup', 'follow', url, dataDir, wrong);
    assert.equal(exitCode, 1);
    assert.match(stderr, /Error: .* is encrypted with another key/);
  });

  test('needs a backup and a directory of its own', async (t) => {
    const url = pathToFileURL(temporaryDirectory(t)).href;
    const dataDir = temporaryDirectory(t);
    const refusal = async () =>
      (await etcdutl('backup', 'follow', url, '--data-dir', dataDir)).stderr;
    assert.match(await refusal(), /there is no backup to follow/);
    assert.match((await promote(url, dataDir)).stderr, /has no store of "backup follow"/);
    assert.deepEqual(readdirSync(dataDir), []);
    writeFileSync(join(dataDir, 'other'), '');
    assert.match(await refusal(), /is not empty, and no standby/);
  });
});
