/** Every command names its source in the same way: path or URL, plain or gzip, of any name. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import { sdkAt, startS3Server } from '../../backup/s3-server.js';
import { untilSaved } from '../../backup/saved.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directories.js';
import { repositoryRoot } from '../../support/repository.js';
import { startStore } from './support.js';

it('a snapshot, a backup and an export are told by their content', async (t) => {
  const variables = await startS3Server(t);
  if (variables === undefined) return;
  const [directory, backup, scratch] = [
    temporaryDirectory(t),
    temporaryDirectory(t),
    temporaryDirectory(t),
  ];
  const store = await startStore(t, { flags: [`--backup-url=file://${backup}`] });
  await untilSaved(`file://${backup}`, await store.put({ '/shop/apples': '3' }));
  const environment = { ...variables, PATH: process.env.PATH ?? '', TMPDIR: scratch };
  async function kvorum(...words: string[]): Promise<string> {
    const { stdout, stderr } = await runCommand(join(repositoryRoot, 'bin/kvorum'), words, {
      environment,
    });
    return stdout + stderr;
  }
  /** A compressed copy on the disk, and one in the bucket. */
  async function save(name: string, content: Buffer): Promise<[string, string]> {
    const Body = gzipSync(content);
    writeFileSync(join(directory, name), Body);
    await sdkAt(variables?.AWS_ENDPOINT_URL ?? '').putObject({
      Bucket: 'backups',
      Key: name,
      Body,
    });
    return [join(directory, name), `s3://backups/${name}`];
  }
  const plain = join(directory, 'plain');
  await store.kvorum(`snapshot save ${plain}`);
  const [packed, object] = await save('night ly', readFileSync(plain));
  const [status, hash] = [await kvorum('snapshot', 'status', plain), await kvorum('hashkv', plain)];
  for (const source of [pathToFileURL(plain).href, packed, object]) {
    assert.match(
      await kvorum('export', '/shop/apples', `--from=${source}`, '--rev=2'),
      /"value_text":"3"/,
    );
    assert.equal(await kvorum('snapshot', 'status', source), status);
    assert.match(await kvorum('backup', 'list', source), /is a file, not a backup/);
  }
  assert.equal(await kvorum('hashkv', packed), hash);
  assert.match(
    await kvorum('snapshot', 'restore', object, `--data-dir=${directory}/data`),
    /restored snapshot/,
  );
  const restored = await startStore(t, { flags: [`--initial-restore-url=${packed}`] });
  assert.deepEqual(await restored.content('/'), { '/shop/apples': '3' });

  const [, advice = ''] =
    /is a backup.*: etcdutl (.*)/.exec(await kvorum('snapshot', 'restore', backup)) ?? [];
  assert.match(await kvorum(...advice.split(' ')), /^ *FROM.*\n.*-2 /);
  assert.match(await kvorum('backup', 'list', join(directory, 'none')), /no such file/);
  assert.match(await kvorum('snapshot', 'status', 's3://backups/none'), /no snapshot file at/);

  const lines = await save('lines', Buffer.from(await store.kvorum('export --prefix=')));
  const at = [
    `--endpoints=${store.member.clientUrl}`,
    '--command-timeout=60s',
    '--dial-timeout=60s',
  ];
  for (const source of lines) {
    await store.client.delete('/shop/apples');
    assert.match(await kvorum('import', source, ...at), /Done: 1 of 1/);
  }
  for (const file of [packed, lines[0]]) writeFileSync(file, readFileSync(file).subarray(0, -4));
  assert.match(
    await kvorum('import', lines[0], ...at),
    /nothing was imported: the gzip data is damaged/,
  );
  assert.match(await kvorum('snapshot', 'status', packed), /the gzip data is damaged or cut off/);
  assert.deepEqual(
    readdirSync(scratch).filter((name) => name.startsWith('kvorum-source')),
    [],
  );
});
