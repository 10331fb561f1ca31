/** What logrotate and people do to the log and the audit log of a running member. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { searchAuditLogs } from '../../src/cli/etcdctl/commands/audit-logs.js';
import { openOutput } from '../../src/logging/log.js';
import { RotatingFile } from '../../src/logging/rotating-file.js';
import { temporaryDirectory } from '../support/directories.js';
import { waitUntil } from '../support/wait.js';

const read = (path: string): string => (fs.existsSync(path) ? fs.readFileSync(path, 'utf8') : '');

async function openLog(t: TestContext) {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'audit.log');
  const failures: string[] = [];
  const output = openOutput(path, undefined, (reason) => failures.push(reason), 0o600);
  t.after(() => output.close());
  const lines: string[] = [];
  const writeUntilSeen = () =>
    waitUntil('a line in the file', () => {
      const line = `${lines.length}\n`;
      lines.push(line);
      output.write(line);
      return read(path) !== '';
    });
  await writeUntilSeen();
  return { directory, path, failures, output, lines, writeUntilSeen };
}

test('a log that is renamed goes on under its name, and loses no line', async (t) => {
  const { path, output, lines, writeUntilSeen } = await openLog(t);
  fs.renameSync(path, `${path}.2`);
  await writeUntilSeen();
  fs.renameSync(path, `${path}.1`);
  fs.writeFileSync(path, '');
  await writeUntilSeen();
  await output.close();
  assert.equal([`${path}.2`, `${path}.1`, path].map(read).join(''), lines.join(''));
});

test('a log whose directory is deleted says so, and returns with the directory', async (t) => {
  const { directory, path, failures, writeUntilSeen } = await openLog(t);
  fs.rmSync(directory, { recursive: true });
  assert.match(await waitUntil('a failure', () => failures[0]), /ENOENT/);
  fs.mkdirSync(directory);
  await writeUntilSeen();
  assert.equal(fs.statSync(path).mode & 0o777, 0o600);
});

test('a log that is emptied has no hole', async (t) => {
  const { path, writeUntilSeen } = await openLog(t);
  fs.truncateSync(path);
  await writeUntilSeen();
  assert.match(read(path), /^\d+\n/);
});

test('what another program has taken away does not count for the rotation', async (t) => {
  const path = join(temporaryDirectory(t), 'etcd.log');
  fs.writeFileSync(path, '123456789\n');
  const limits = { maxSizeBytes: 10, maxAgeDays: 0, maxBackups: 0 };
  const stream = { write() {}, reopen() {} };
  const options = { path, ...limits, usesLocalTime: false, compress: false };
  const file = new RotatingFile(options, { stream, unixMs: () => 0, onFailure: assert.fail });
  file.shrankTo(0);
  file.write('more\n');
  await file.flushed();
  assert.deepEqual(fs.readdirSync(dirname(path)), ['etcd.log']);
});

test("history finds authors in logrotate's files", async (t) => {
  const path = join(temporaryDirectory(t), 'audit.log');
  const versions = ['', '.1', '.2.gz', '.10.gz', '-20261217'].map((ending, age) => {
    const revision = 9 - age;
    const line = JSON.stringify({ client: 'c', revision, changes: [{ put: 'k' }] });
    fs.writeFileSync(path + ending, ending.endsWith('.gz') ? gzipSync(line) : line);
    fs.utimesSync(path + ending, revision, revision);
    return { revision, deleted: false };
  });
  // This one is being compressed.
  fs.writeFileSync(`${path}.1.gz`, gzipSync('unfinished').subarray(0, 12));
  const authors = await searchAuditLogs([path], Buffer.from('k'), versions);
  assert.deepEqual([...authors.keys()], [9, 8, 7, 6, 5]);
});
