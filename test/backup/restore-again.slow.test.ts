import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { namedFile } from '../../src/backup/file-names.js';
import { openStorage } from '../../src/backup/index.js';
import { temporaryDirectory } from '../support/directories.js';
import { EtcdClient } from '../support/etcd-client.js';
import { startMember } from '../support/member.js';
import { etcdutl, savedChains, untilSaved } from './saved.js';

const MEMBERS = ['a', 'b', 'c'].map((name, storage) => `${name}=http://127.0.0.1:${storage + 1}`);

/** Saves a log as a restored cluster does that already runs, up to a revision. */
async function saveRestoredLife(url: string, revision: number): Promise<void> {
  const [chain] = await savedChains(url);
  const { cluster } = chain?.full ?? assert.fail();
  const file = {
    kind: 'segment',
    cluster,
    timeline: '20991217T000000.000Z',
    directory: 0,
  } as const;
  const position = { first: 4, index: 9, revision, unixMs: Date.parse('2099-12-17') };
  const { name } = namedFile({ ...file, ...position, sizeBytes: 0 });
  await (await openStorage(url, {})).write(name, [], 0);
}

/** A directory with the backup of a member that has written twice and is gone. */
async function savedLife(context: TestContext) {
  const directory = temporaryDirectory(context);
  mkdirSync(join(directory, 'backup'));
  const url = pathToFileURL(join(directory, 'backup')).href;
  const member = await startMember(context, { flags: [`--backup-url=${url}`] });
  const client = new EtcdClient(member.clientAddress);
  await client.put('key', '1');
  await untilSaved(url, await client.put('key', '2'));
  client.close();
  await member.kill();
  return { directory, url };
}

test('a state from before a restore tells until when later writes may be missing', async (context) => {
  const { directory, url } = await savedLife(context);
  await saveRestoredLife(url, 1_000_000_009);
  const dataDir = `--data-dir=${join(directory, 'data')}`;
  const moment = '--at=2098-12-17T00:00:00Z';
  const { stdout } = await etcdutl('backup', 'restore', url, dataDir, moment);
  assert.match(
    stdout,
    /^note: the backup has no writes between \S+ and 2099-12-17T00:00:00.000Z\. If there were any, they are missing$/m,
  );
});

test('no revision is used again, and all members get the same ones', async (context) => {
  const { directory, url } = await savedLife(context);
  const restore = (name: string, ...flags: string[]) =>
    etcdutl('backup', 'restore', url, `--data-dir=${join(directory, name)}`, ...flags);
  const restoreOfThree = (storage: number, ...flags: string[]) => {
    const [name = '', peerUrl = ''] = MEMBERS[storage]?.split('=') ?? [];
    const own = [`--name=${name}`, `--initial-advertise-peer-urls=${peerUrl}`];
    return restore(name, ...own, `--initial-cluster=${MEMBERS.join()}`, ...flags);
  };
  const first = await restoreOfThree(0);
  const [, sameState = ''] = /restore the other members with (.+)/.exec(first.stdout) ?? [];
  assert.match(sameState, /^--at=\S+ --revision=3 --bump-revision=1000000000$/);

  await saveRestoredLife(url, 1_000_850_000);
  const second = await restoreOfThree(1, ...sameState.split(' '));
  assert.match(second.stderr, /"new-latest-revision":1000000003}/);
  const third = await restoreOfThree(2, '--revision=3');
  assert.match(third.stderr, /already has revision 1000850000.* add --bump-revision=2000000000\. /);
  const [at = ''] = sameState.split(' ');
  const changed = await restoreOfThree(2, at, '--revision=2', '--bump-revision=1000000000');
  assert.match(changed.stderr, /the backup has revision 3 at that time, not 2/);

  const alone = await restore('alone', '--revision=3');
  assert.match(alone.stderr, /"new-latest-revision":2000000003}/);
});
