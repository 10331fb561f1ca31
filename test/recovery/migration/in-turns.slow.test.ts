/** An etcd and this member run in turns on one member's data, and each finds what the other has answered. */
import assert from 'node:assert/strict';
import { cpSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { layoutOf } from '../../../src/base/layout.js';
import { Auth, Cluster } from '../../../src/proto/generated/etcdserverpb.js';
import { readTimelineFile } from '../../../src/start/timeline-file.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { type Member, type MemberOptions, startMember } from '../../support/member.js';
import { freePorts } from '../../support/ports.js';
import { missingProgramNotice, oracleServer } from '../../support/programs.js';
import { UNLESS_FULL } from '../../support/size.js';
import { clientOf, copyData, holdingsAfter, holdingsOf, migrateInPlace } from './support.js';

const etcd = oracleServer();
const skip = etcd === undefined && missingProgramNotice('etcd');

/** etcd writes its database this often, and notes there how far it is. */
const ETCD_COMMIT_MS = 100;
const SEGMENT_BYTES = 64 * 1024 * 1024;
const LARGE_BYTES = 2_000_000;

describe('etcd and this member in turns', { skip }, () => {
  it('etcd has truncated the WAL behind this member’s backend and removed what lay before', {
    skip: UNLESS_FULL,
  }, async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    const flags = ['--snapshot-count=10', '--max-wals=1', '--max-request-bytes=3000000'];
    await put(test, await startEtcd(test, { dataDirectory }), 'first', 'of etcd');
    await put(test, await startMember(test, { dataDirectory }), 'second', 'of kvorum');
    leaveAsBefore(dataDirectory);

    const busy = await startEtcd(test, { dataDirectory, flags });
    await fillSegment(test, busy);
    await busy.kill();
    const walDirectory = join(dataDirectory, 'member', 'wal');
    const [oldest = ''] = segmentsOf(walDirectory);
    // A start removes old segments.
    const cut = await startEtcd(test, { dataDirectory, flags });
    while (segmentsOf(walDirectory).includes(oldest)) await delay(20);
    const held = await holdingsAfter(cut);

    const own = await startMember(test, { dataDirectory });
    assert.match(own.output, /converted the database of an etcd/);
    assert.deepEqual(await holdingsOf(own.clientAddress), held);
    await clientOf(test, own.clientAddress).put('third', 'of kvorum');
    const heldLater = await holdingsAfter(own);
    assert.deepEqual(readdirSync(join(dataDirectory, 'member')).sort(), [
      'backend',
      'snap',
      'timeline',
      'wal',
    ]);
    await migrateInPlace(dataDirectory);
    assert.deepEqual(await holdingsAfter(await startEtcd(test, { dataDirectory })), heldLater);
    assert.deepEqual(await holdingsAfter(await startMember(test, { dataDirectory })), heldLater);
  });

  it('a directory in which etcd’s database has stayed at its place opens whole', async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    await put(test, await startEtcd(test, { dataDirectory }), 'first', 'of etcd');
    const own = await startMember(test, { dataDirectory });
    await clientOf(test, own.clientAddress).put('second', 'of kvorum');
    const held = await holdingsOf(own.clientAddress);
    await own.stop();
    leaveAsBefore(dataDirectory);
    assert.deepEqual(await holdingsAfter(await startMember(test, { dataDirectory })), held);
    await assert.rejects(startEtcd(test, { dataDirectory }), /invalid database/);
  });

  it('etcd’s history counts if it has gone on from a copy that was put back over the directory', async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    const copy = join(temporaryDirectory(test), 'copy');
    await put(test, await startEtcd(test, { dataDirectory }), 'first', 'of etcd');
    copyData(dataDirectory, copy);
    const own = await startMember(test, { dataDirectory });
    await clientOf(test, own.clientAddress).put('given up', 'of kvorum');
    await own.stop();
    cpSync(copy, dataDirectory, { recursive: true });
    const back = await startEtcd(test, { dataDirectory });
    for (let count = 0; count < 20; count++)
      await clientOf(test, back.clientAddress).put('later', 'of etcd');
    const held = await holdingsOf(back.clientAddress);
    await back.stop();
    assert.deepEqual(await holdingsAfter(await startMember(test, { dataDirectory })), held);
  });

  it('a flag to force that etcd has run with does not count as newly set', async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    const [clientPort = 0, peerPort = 0, otherPort = 0] = await freePorts(3);
    const place = { dataDirectory, clientPort, peerPort };
    await put(test, await startEtcd(test, place), 'first', 'of etcd');
    await put(test, await startMember(test, place), 'second', 'of kvorum');
    leaveAsBefore(dataDirectory);
    const forced = { ...place, flags: ['--force-new-cluster'] };
    const grown = await startEtcd(test, forced);
    const otherUrl = `http://127.0.0.1:${otherPort}`;
    await clientOf(test, grown.clientAddress).call(Cluster.methods.memberAdd, {
      peerUrls: [otherUrl],
    });
    const cluster = `--initial-cluster=default=${grown.peerUrl},other=${otherUrl}`;
    const flags = [cluster, '--initial-cluster-state=existing'];
    await startEtcd(test, { name: 'other', peerPort: otherPort, flags });
    await put(test, grown, 'third', 'of both');

    await assert.rejects(startMember(test, forced), /remove --force-new-cluster/);
    assert.notEqual(
      (await readTimelineFile({ disk: nodeDisk, layout: layoutOf(dataDirectory) }))
        ?.ranWithoutForce,
      true,
    );
    assert.match(readFileSync(layoutOf(dataDirectory).forceRefusedMark, 'utf8'), /overtaken/);
  });

  it('what etcd has answered stays when this member makes a new cluster', async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    const first = await startEtcd(test, { dataDirectory });
    // Another member, which is lost.
    await clientOf(test, first.clientAddress).call(Cluster.methods.memberAdd, {
      peerUrls: ['http://127.0.0.1:9'],
      isLearner: true,
    });
    await put(test, first, 'first', 'of etcd');
    await put(test, await startMember(test, { dataDirectory }), 'second', 'of kvorum');
    leaveAsBefore(dataDirectory);
    const last = await startEtcd(test, { dataDirectory });
    const client = clientOf(test, last.clientAddress);
    // That its last entry is committed etcd tells its log only with the next one.
    const revision = await client.put('last', 'of etcd');
    // etcd does not tell which entries its database has on disk.
    await delay(3 * ETCD_COMMIT_MS);
    await last.kill();

    const forced = await startMember(test, { dataDirectory, flags: ['--force-new-cluster'] });
    const held = await holdingsAfter(forced);
    assert.deepEqual([held.revision, held.members.length], [revision, 1]);
    // Both go on from there.
    await migrateInPlace(dataDirectory);
    const back = await startEtcd(test, { dataDirectory });
    assert.deepEqual(await holdingsAfter(back), held);
  });

  it('a new etcd comes back that was killed before it wrote its database', async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    const first = await startEtcd(test, { dataDirectory });
    await clientOf(test, first.clientAddress).put('first', 'of etcd');
    await first.kill();
    const held = await holdingsAfter(await startMember(test, { dataDirectory }));
    await migrateInPlace(dataDirectory);
    assert.deepEqual(await holdingsAfter(await startEtcd(test, { dataDirectory })), held);
  });

  it('passwords that were set at this member hold at etcd', async (test) => {
    const dataDirectory = join(temporaryDirectory(test), 'data');
    await put(test, await startEtcd(test, { dataDirectory }), 'first', 'of etcd');
    const own = await startMember(test, { dataDirectory });
    const users = clientOf(test, own.clientAddress);
    await users.call(Auth.methods.userAdd, { name: 'root', password: 'of root' });
    await users.call(Auth.methods.roleAdd, { name: 'root' });
    await users.call(Auth.methods.userGrantRole, { user: 'root', role: 'root' });
    await users.call(Auth.methods.userAdd, { name: 'ann', password: 'first' });
    await users.call(Auth.methods.userChangePassword, { name: 'ann', password: 'second' });
    await users.call(Auth.methods.authEnable, {});
    await own.kill();

    await migrateInPlace(dataDirectory);
    const back = await startEtcd(test, { dataDirectory });
    const client = clientOf(test, back.clientAddress);
    const logsIn = (name: string, password: string): Promise<boolean> =>
      client.call(Auth.methods.authenticate, { name, password }).then(
        () => true,
        () => false,
      );
    assert.deepEqual(
      {
        root: await logsIn('root', 'of root'),
        ann: await logsIn('ann', 'second'),
        'ann without a password': await logsIn('ann', ''),
      },
      { root: true, ann: true, 'ann without a password': false },
    );
  });
});

/** In stored data, etcd's database can still be at its place. */
function leaveAsBefore(dataDirectory: string): void {
  const path = join(layoutOf(dataDirectory).snapDirectory, 'db');
  renameSync(`${path}.etcd`, path);
}

function startEtcd(test: TestContext, options: MemberOptions): Promise<Member> {
  return startMember(test, { ...options, ...(etcd && { program: etcd }) });
}

async function put(test: TestContext, member: Member, key: string, value: string): Promise<void> {
  await clientOf(test, member.clientAddress).put(key, value);
  // etcd does not tell which entries its database has on disk.
  await delay(3 * ETCD_COMMIT_MS);
  await member.kill();
}

/** Writes so much that the WAL goes on in another segment, and is truncated there. */
async function fillSegment(test: TestContext, member: Member): Promise<void> {
  const client = clientOf(test, member.clientAddress);
  const value = 'x'.repeat(LARGE_BYTES);
  for (let sentBytes = 0; sentBytes < 1.5 * SEGMENT_BYTES; sentBytes += LARGE_BYTES) {
    await client.put('large', value);
  }
}

const segmentsOf = (walDirectory: string): string[] =>
  readdirSync(walDirectory)
    .filter((name) => name.endsWith('.wal'))
    .sort();
