import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { KV, Maintenance } from '../../src/proto/generated/etcdserverpb.js';
import { temporaryDirectory } from '../support/directories.js';
import { startMember } from '../support/member.js';
import { waitUntil } from '../support/wait.js';
import { backupMetric, connect, etcdutl, untilHealth, untilSaved } from './saved.js';

const filesIn = (directory: string, part: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.includes(part) && !name.endsWith('.part'))
    .map((name) => join(directory, name))
    .sort();

describe('a real member checks its backup', { concurrency: true }, () => {
  test('an emptied directory is reported, and filled again', async (t) => {
    const directory = temporaryDirectory(t);
    const url = pathToFileURL(directory).href;
    const member = await startMember(t, { flags: [`--backup-url=${url}`] });
    const revision = await connect(t, member).put('a', 'b');
    await untilSaved(url, revision);
    await waitUntil('the first hash', () => filesIn(directory, '/hash-').length > 0);
    const lostMs = Date.now();
    for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
    await waitUntil(
      'the damage',
      async () => (await backupMetric(member, 'damage_found_total')) > 0,
    );
    assert.match(member.output, /"error".*the backup cannot be restored.*is missing/);
    await waitUntil(
      'a restorable moment',
      async () => (await backupMetric(member, 'restorable_timestamp_seconds')) * 1000 > lostMs,
    );
    await untilHealth(member, /backup ok: 0\.0 s behind\n/);
    const { stdout, exitCode } = await etcdutl('backup', 'verify', url, '--restore');
    assert.match(stdout, new RegExp(`restored revision ${revision},`));
    assert.equal(exitCode, 0);
  });

  test('a rehearsal replays the segments to the hash that the member has recorded', async (t) => {
    const directory = temporaryDirectory(t);
    const url = pathToFileURL(directory).href;
    const member = await startMember(t, { flags: [`--backup-url=${url}`] });
    const client = connect(t, member);
    await waitUntil('the first hash', () => filesIn(directory, '/hash-').length > 0);
    for (let count = 0; count < 30; count++) await client.put(`key ${count % 7}`, `${count}`);
    const revision = await client.delete('key 1').then(() => client.put('last', 'word'));
    await client.call(KV.methods.compact, { revision: 20, physical: true });
    const { hash } = await client.call(Maintenance.methods.hashKv, {});
    // A start checks the backup at once.
    await member.stop();
    await member.start();
    const path = await waitUntil('the next hash', () =>
      filesIn(directory, '/hash-').find((file) => readFileSync(file, 'utf8').includes(`:${hash},`)),
    );
    await untilSaved(url, await connect(t, member).put('later', 'word'));
    await member.kill();
    const temporary = temporaryDirectory(t);
    const rehearse = () => etcdutl('backup', 'verify', url, '--restore', `--temp-dir=${temporary}`);

    const right = await rehearse();
    assert.match(
      right.stdout,
      new RegExp(`hash at revision ${revision} is the member's: ${hash}\n`),
    );
    assert.equal(right.exitCode, 0, right.stderr);

    writeFileSync(path, readFileSync(path, 'utf8').replace(`:${hash},`, ':1,'));
    const wrong = await rehearse();
    assert.match(wrong.stderr, new RegExp(`has hash ${hash} .* but the member had hash 1\n`));
    assert.equal(wrong.exitCode, 1);

    for (const file of filesIn(directory, '/hash-')) rmSync(file);
    assert.match((await rehearse()).stdout, /note: no member has recorded a hash/);
    assert.deepEqual(readdirSync(temporary), []);
  });
});
