import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { type Config, type LogRotation, loadConfig, StartError } from '../../src/config/index.js';
import { createLogger } from '../../src/logging/log.js';
import { LINES_LOST, MAXIMUM_BUFFER_BYTES, RotatingFile } from '../../src/logging/rotating-file.js';
import { temporaryDirectory } from '../support/directories.js';
import { until } from '../support/wait.js';

const DAY_MS = 24 * 60 * 60 * 1000;
const START_MS = Date.parse('2026-01-02T03:04:05.678Z');
const BASE: LogRotation = {
  maxSizeBytes: 10,
  maxAgeDays: 0,
  maxBackups: 0,
  usesLocalTime: false,
  compress: false,
};

/** A rotating file whose stream writes at once, and a clock that is set by hand. */
function rotating(context: TestContext, changes: Partial<LogRotation>, name = 'etcd.log') {
  const directory = temporaryDirectory(context);
  const path = join(directory, name);
  const time = { unixMs: START_MS };
  const stream = {
    write: (line: string) => appendFileSync(path, line),
    reopen: () => writeFileSync(path, '', { flag: 'a' }),
  };
  const failures: string[] = [];
  const onFailure = (reason: string) => void failures.push(reason);
  const dependencies = { stream, unixMs: () => time.unixMs, onFailure };
  const open = () => new RotatingFile({ ...BASE, ...changes, path }, dependencies);
  const files = () => readdirSync(directory).sort();
  const read = (file: string) => readFileSync(join(directory, file));
  return { directory, path, time, open, files, read, failures };
}

test('a file that would get too large is put aside under a name with the time', async (context) => {
  const { open, files, read } = rotating(context, {});
  const file = open();
  file.write('12345\n');
  file.write('abc\n');
  assert.deepEqual(files(), ['etcd.log']);
  file.write('more\n');
  await file.flushed();
  assert.deepEqual(files(), ['etcd-2026-01-02T03-04-05.678.log', 'etcd.log']);
  assert.equal(read('etcd-2026-01-02T03-04-05.678.log').toString(), '12345\nabc\n');
  assert.equal(read('etcd.log').toString(), 'more\n');
});

test('what a file holds from before counts', async (context) => {
  const { path, open, files } = rotating(context, {});
  writeFileSync(path, '123456789\n');
  const file = open();
  file.write('x\n');
  await file.flushed();
  assert.equal(files().length, 2);
});

test('a line above the size has a file of its own', (context) => {
  const { open, files, read } = rotating(context, {});
  open().write('a line that is too long\n');
  assert.deepEqual(files(), ['etcd.log']);
  assert.equal(read('etcd.log').toString(), 'a line that is too long\n');
});

test('lines wait for the rename, and keep their order over several files', async (context) => {
  const { open, files, read } = rotating(context, {});
  const file = open();
  const lines = ['first one\n', 'second\n', 'third\n', 'fourth\n'];
  for (const line of lines) file.write(line);
  assert.deepEqual(files(), ['etcd.log'], 'the caller has not waited for the disk');
  await file.flushed();
  assert.deepEqual(files().map(read).map(String), lines);
});

test('the lines that wait for a rename have a limit, and their loss is reported', async (context) => {
  const maxSizeBytes = 2 * MAXIMUM_BUFFER_BYTES;
  const { path, open, read, failures } = rotating(context, { maxSizeBytes });
  writeFileSync(path, Buffer.alloc(maxSizeBytes));
  const file = open();
  for (let count = 0; count < 5; count++) file.write('x'.repeat(MAXIMUM_BUFFER_BYTES / 4));
  await file.flushed();
  assert.deepEqual(failures, [LINES_LOST]);
  assert.equal(read('etcd.log').length, MAXIMUM_BUFFER_BYTES);
});

test('a rename that fails loses no line', async (context) => {
  const { directory, open, read } = rotating(context, {});
  mkdirSync(join(directory, 'etcd-2026-01-02T03-04-05.678.log', 'in the way'), { recursive: true });
  const file = open();
  for (const line of ['123456789\n', 'a line that is too long\n']) file.write(line);
  await file.flushed();
  assert.equal(read('etcd.log').toString(), '123456789\na line that is too long\n');
});

test('only so many backups are kept, the newest, and other files are left alone', async (context) => {
  const { directory, time, open, files } = rotating(context, { maxBackups: 2 });
  for (const other of ['etcd-notes.log', 'other-2026-01-02T03-04-05.678.log']) {
    writeFileSync(join(directory, other), 'kept');
  }
  const file = open();
  for (let count = 0; count < 5; count++) {
    time.unixMs = START_MS + count * 1000;
    file.write('123456789\n');
    await file.flushed();
  }
  await file.settled();
  assert.deepEqual(files(), [
    'etcd-2026-01-02T03-04-08.678.log',
    'etcd-2026-01-02T03-04-09.678.log',
    'etcd-notes.log',
    'etcd.log',
    'other-2026-01-02T03-04-05.678.log',
  ]);
});

/** Writes a file at each of these times, and returns those that are kept of three. */
async function keptOfThree(context: TestContext, times: readonly string[], usesLocalTime = false) {
  const { time, open, files, read } = rotating(context, { maxBackups: 2, usesLocalTime });
  const file = open();
  for (const text of times) {
    time.unixMs = Date.parse(text);
    file.write(`${text}\n`);
    await file.flushed();
  }
  await file.settled();
  return files().map((name) => read(name).toString().trim());
}

test('the newest backups are kept, also after the clock was set back', async (context) => {
  const day = '2026-01-02T';
  const times = ['03:00Z', '03:01Z', '03:02Z', '02:03Z', '02:04Z', '02:05Z'].map((at) => day + at);
  assert.deepEqual(await keptOfThree(context, times), times.slice(-3));
});

test('so are they when summer time ends, if their names have the local time', async (context) => {
  const { TZ } = process.env;
  context.after(() => {
    if (TZ === undefined) delete process.env.TZ;
    else process.env.TZ = TZ;
  });
  process.env.TZ = 'Europe/Berlin';
  const day = '2026-10-25T';
  const times = ['00:50Z', '00:51Z', '00:52Z', '01:03Z', '01:04Z', '01:05Z'].map((at) => day + at);
  assert.deepEqual(await keptOfThree(context, times, true), times.slice(-3));
});

test('backups beyond their age are removed', async (context) => {
  const { time, open, files } = rotating(context, { maxAgeDays: 3 });
  const file = open();
  for (const days of [0, 1, 2, 5]) {
    time.unixMs = START_MS + days * DAY_MS;
    file.write('123456789\n');
    await file.flushed();
  }
  await file.settled();
  assert.deepEqual(files(), [
    'etcd-2026-01-04T03-04-05.678.log',
    'etcd-2026-01-07T03-04-05.678.log',
    'etcd.log',
  ]);
});

test('backups are compressed, and count as before', async (context) => {
  const { time, open, files, read } = rotating(context, { compress: true, maxBackups: 1 }, 'log');
  const file = open();
  for (let count = 0; count < 3; count++) {
    time.unixMs = START_MS + count;
    file.write(`line ${count}678\n`);
    await file.settled();
  }
  assert.deepEqual(files(), ['log', 'log-2026-01-02T03-04-05.680.gz']);
  const packed = read('log-2026-01-02T03-04-05.680.gz');
  assert.equal(gunzipSync(packed).toString(), 'line 1678\n');
});

/** The daemon's logger with a file that rotates, and the numbers of the lines that are in all its files. */
function rotatingLogger(context: TestContext, maxSizeBytes: number) {
  const directory = temporaryDirectory(context);
  const path = join(directory, 'etcd.log');
  const rotation = { ...BASE, maxSizeBytes };
  const config = { level: 'info', format: 'json', outputs: [path], rotation } as const;
  const logger = createLogger(config, 'test/log');
  const indexes = (): number[] =>
    readdirSync(directory)
      .flatMap((name) => readFileSync(join(directory, name), 'utf8').trim().split('\n'))
      .filter(Boolean)
      .map((line) => (JSON.parse(line) as { index: number }).index)
      .sort((a, b) => a - b);
  return { directory, logger, indexes };
}

test('the daemon’s log goes on over rotations without losing a line', async (context) => {
  const { directory, logger, indexes } = rotatingLogger(context, 20_000);
  for (let index = 0; index < 2000; index++) {
    logger.info('line', { index });
    if (index % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await logger.close();
  assert.ok(readdirSync(directory).length > 2);
  assert.deepEqual(
    indexes(),
    Array.from({ length: 2000 }, (_, index) => index),
  );
});

test('a log that is closed just after a rotation keeps its last lines', async (context) => {
  const { logger, indexes } = rotatingLogger(context, 12_000_250);
  logger.info('line', { index: 0 });
  await until(() => indexes().length === 1);
  // It is still being written when the next line has the file put aside.
  logger.info('line', { index: 1, text: 'x'.repeat(12_000_000) });
  for (const index of [2, 3]) logger.info('line', { index });
  await logger.close();
  assert.deepEqual(indexes(), [0, 1, 2, 3]);
});

test('a log is closed without waiting long for old files that are being compressed', async (context) => {
  const directory = temporaryDirectory(context);
  // Reading a pipe waits for a writer, as a hanging disk does.
  const old = join(directory, 'etcd-2026-01-02T03-04-05.678.log');
  execFileSync('mkfifo', [old]);
  const path = join(directory, 'etcd.log');
  const rotation = { ...BASE, compress: true };
  const logger = createLogger({ level: 'info', format: 'json', outputs: [path], rotation }, 'test');
  logger.info('first');
  await until(() => readFileSync(path, 'utf8') !== '');
  logger.info('last');
  const isClosed = logger.close().then(() => true);
  const isInTime = await Promise.race([isClosed, delay(10_000, false, { ref: false })]);
  const names = readdirSync(directory);
  closeSync(openSync(old, 'r+'));
  assert.ok(isInTime);
  assert.match(readFileSync(path, 'utf8'), /"msg":"last"/);
  assert.ok(!names.includes(`${basename(old)}.gz`), 'what is incomplete has another name');
});

async function rotationOf(...flags: string[]): Promise<Config['logging']['rotation']> {
  const outcome = await loadConfig(['--enable-log-rotation', ...flags], {});
  assert.ok(outcome.action === 'start');
  return outcome.config.logging.rotation;
}

test('the flags of rotation', async () => {
  const file = '--log-outputs=/tmp/etcd.log';
  const given = '{"maxsize": 7, "MaxAge": 3, "maxbackups": 2, "localtime": true, "compress": true}';
  assert.deepEqual(await rotationOf(file, `--log-rotation-config-json=${given}`), {
    maxSizeBytes: 7 * 1024 * 1024,
    maxAgeDays: 3,
    maxBackups: 2,
    usesLocalTime: true,
    compress: true,
  });
  assert.equal((await rotationOf(file))?.maxSizeBytes, 100 * 1024 * 1024);
  const refused: [flags: string[], reason: RegExp][] = [
    [['--log-outputs=stderr'], /^--log-outputs requires a single file path when/],
    [['--log-outputs=/a,/b'], /^--log-outputs requires a single file path when/],
    [[file, '--log-rotation-config-json={'], /^improperly formatted log rotation config: /],
    [
      [file, '--log-rotation-config-json={"maxsize": true}'],
      /^invalid log rotation config: json: /,
    ],
    [[file, '--log-rotation-config-json={"compress": 1}'], /^invalid log rotation config: json: /],
  ];
  for (const [flags, reason] of refused) {
    await assert.rejects(rotationOf(...flags), (error) => {
      assert.ok(error instanceof StartError);
      assert.match(error.message, reason);
      return true;
    });
  }
  assert.ok(!existsSync('/tmp/etcd.log'), 'nothing is opened before the start');
});
