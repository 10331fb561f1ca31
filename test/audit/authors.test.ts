import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { AuthorSearch } from '../../src/audit/index.js';
import { searchAuditLogs } from '../../src/cli/etcdctl/commands/audit-logs.js';
import { temporaryDirectory } from '../support/directories.js';
import { isWindows } from '../support/platforms.js';

const KEY = Buffer.from('/b');

const line = (client: string, revision: number, change: object, ts = '1'): string =>
  `${JSON.stringify({ ts, client, revision, changes: [change] })}\n`;

function authorOf(deleted: boolean, lines: readonly string[], key = KEY): string | undefined {
  const search = new AuthorSearch(key, [{ revision: 7, deleted }]);
  for (const text of lines) search.take(text);
  return search.authors.get(7)?.client;
}

test('a put is made by the line with its revision and its key', () => {
  const others = [
    line('earlier', 6, { put: '/b' }),
    line('other key', 7, { put: '/bb' }),
    line('idle', 7, { delete: '/c' }),
    line('perhaps', 7, { put: '/b', conditional: true }),
    '{"ts":"1","client":"torn","revision":7,"changes":[{"put":"/b"',
    '{"client":"strange","revision":7,"changes":[null,1]}',
  ];
  assert.equal(authorOf(false, others), undefined);
  assert.equal(authorOf(false, [line('ann', 7, { put: '/b' }), ...others]), 'ann');
  assert.equal(
    authorOf(false, [line('ann', 7, { put: 'base64:/w==' })], Buffer.from([255])),
    'ann',
  );
});

test('a deletion is made by the earliest line whose range has the key', () => {
  const by = (change: object) => authorOf(true, [line('ann', 7, change)]);
  assert.equal(by({ delete: '/b' }), 'ann');
  assert.equal(by({ delete: '/a', rangeEnd: '/c' }), 'ann');
  assert.equal(by({ delete: '/a', rangeEnd: '\0' }), 'ann');
  assert.equal(by({ delete: '/a', rangeEnd: 'base64:/w==' }), 'ann');
  assert.equal(by({ delete: '/a', rangeEnd: '/b' }), undefined);
  assert.equal(by({ delete: '/c', rangeEnd: '\0' }), undefined);
  const twice = [line('late', 7, { delete: '/b' }, '2'), line('ann', 7, { delete: '/b' }, '1')];
  assert.equal(authorOf(true, twice), 'ann');
  assert.equal(authorOf(true, twice.toReversed()), 'ann');
});

test('a key with a lease may have expired just before somebody deleted it', () => {
  const search = new AuthorSearch(KEY, [
    { revision: 7, deleted: true },
    { revision: 6, deleted: false, lease: 9n },
  ]);
  search.take(line('ann', 7, { delete: '/b' }));
  assert.equal(search.authors.size, 0);
});

test('the logs of several members are searched, with as many old files as needed', async (t) => {
  const directory = temporaryDirectory(t);
  const write = (name: string, content: string | Buffer) =>
    writeFileSync(join(directory, name), content);
  const put = { put: '/b' };
  write('a.log', `${line('a', 9, put)}{"method":"MoveLeader","revision":0,"request":{}}\n`);
  write('a-2026-01-03T00-00-00.000.log', line('a, renamed', 7, put).repeat(5000));
  write('a-2026-01-02T00-00-00.000.log.gz', gzipSync(line('', 2, put) + line('a, packed', 5, put)));
  write('a-2026-01-01T00-00-00.000.log.gz', 'too old to be read');
  write('b.log', line('b', 8, put).trimEnd());
  const versions = [9, 8, 7, 6, 5].map((revision) => ({ revision, deleted: false }));
  const authors = await searchAuditLogs(
    [join(directory, 'a.log'), join(directory, 'b.log')],
    KEY,
    versions,
  );
  assert.deepEqual(
    versions.map(({ revision }) => authors.get(revision)?.client),
    ['a', 'b', 'a, renamed', undefined, 'a, packed'],
  );
  const device = isWindows ? devNull : '/dev/zero';
  await assert.rejects(searchAuditLogs([device], KEY, versions), /not a regular file/);
});

test('a log that has just been rotated is searched before its name is opened again', async (t) => {
  const versions = [{ revision: 9, deleted: false }];
  for (const rotated of ['a.log.1', 'a-2026-01-03T00-00-00.000.log']) {
    const directory = temporaryDirectory(t);
    const search = (name: string) => searchAuditLogs([join(directory, name)], KEY, versions);
    writeFileSync(join(directory, rotated), line('a', 9, { put: '/b' }));
    assert.equal((await search('a.log')).get(9)?.client, 'a');
    await assert.rejects(search('b.log'), /b\.log: no such file/);
  }
});
