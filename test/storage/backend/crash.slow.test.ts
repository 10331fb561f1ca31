/** The store after crashes: a killed process, and a machine that lost power. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../../src/base/clock.js';
import { crc32c } from '../../../src/base/crc32c.js';
import { silentLogger } from '../../../src/base/logger.js';
import { seededRandom, systemRandom } from '../../../src/base/random.js';
import { Backend } from '../../../src/storage/backend/index.js';
import { moveToTables } from '../../../src/storage/backend/level-start.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { ManifestReader } from '../../../src/storage/backend/leveldb/index.js';
import { followChain } from '../../../src/storage/backend/leveldb/logs.js';
import { HEADER_BYTES } from '../../../src/storage/backend/record-checksum.js';
import { type Disk, nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { sized } from '../../support/size.js';
import { applyEntry, findInconsistency } from './entries.js';

/** The size of the blocks in LevelDB's logs. */
const BLOCK_BYTES = 32768;
const dependencies = { clock: systemClock, logger: silentLogger };
const WRITER = fileURLToPath(new URL('./writer-child.js', import.meta.url));

const open = (path: string, batchLimit = 50): Promise<Backend> =>
  Backend.open({ path, batchIntervalMs: 1, batchLimit }, dependencies);

const logsOf = (path: string): string[] =>
  readdirSync(path)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .map((name) => join(path, name));

describe('a killed process', () => {
  it('leaves whole entries up to some index, and all that was flushed', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    for (let round = 0; round < sized({ quick: 2, full: 8 }); round++) {
      const flushed = await runAndKill(path, 5 + systemRandom.below(250));
      const backend = await open(path);
      assert.ok(backend.consistentIndex >= flushed, `${backend.consistentIndex} < ${flushed}`);
      assert.equal(await findInconsistency(backend), undefined);
      await backend.close();
    }
  });
});

/** Runs the writer for a while after it has opened; resolves to the last index it told as flushed. */
async function runAndKill(path: string, runMs: number): Promise<number> {
  const child = spawn(process.execPath, [WRITER, path], { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  const opened = new Promise<void>((resolve) => {
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString();
      resolve();
    });
  });
  await Promise.race([opened, once(child, 'exit')]);
  // The kill must not follow any event of the writer: it should hit every step.
  await new Promise((resolve) => setTimeout(resolve, runMs));
  child.kill('SIGKILL');
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  const told = [...output.matchAll(/^(?:flushed|open) (\d+)$/gm)].map((match) => Number(match[1]));
  assert.ok(told.length > 0, 'the writer opened the store');
  return Math.max(...told);
}

describe('a machine that lost power', () => {
  it('may have torn the log anywhere: entries up to some index, and all that was synced', async (test) => {
    const directory = temporaryDirectory(test);
    const original = join(directory, 'original');
    const synced = await writeInTwoParts(original);
    for (let seed = 0; seed < sized({ quick: 12, full: 60 }); seed++) {
      const copy = join(directory, `copy-${seed}`);
      cpSync(original, copy, { recursive: true });
      const [log] = logsOf(copy);
      assert.ok(log !== undefined);
      const [metadataLog = ''] = logsOf(join(copy, 'metadata'));
      // A commit syncs the revisions, so they can lose only what came after it.
      if (seed % 8 < 4) {
        truncateSync(metadataLog, synced.metadataLogBytes);
        writeFileSync(log, damage(readFileSync(log), synced.logBytes, seed));
      } else
        writeFileSync(
          metadataLog,
          damage(readFileSync(metadataLog), synced.metadataLogBytes, seed),
        );
      const backend = await open(copy);
      assert.ok(backend.consistentIndex >= synced.index);
      assert.equal(await findInconsistency(backend), undefined, `seed ${seed}`);
      // It goes on from there.
      for (let more = 0; more < 20; more++) applyEntry(backend, backend.consistentIndex + 1);
      await backend.close();
      const again = await open(copy);
      assert.equal(await findInconsistency(again), undefined, `seed ${seed} continued`);
      await again.close();
    }
  });

  it('may have lost the end of a log and kept the next: that one is put aside', async (test) => {
    const directory = temporaryDirectory(test);
    const original = join(directory, 'original');
    await writeInTwoParts(original);
    const [log] = logsOf(join(original, 'metadata'));
    assert.ok(log !== undefined);
    const batches = readBatches(readFileSync(log));
    const cut = Math.floor(batches.length / 2);
    const next = join(original, 'metadata', '999999.log');

    writeFileSync(log, writeBatches(batches.slice(0, cut)));
    writeFileSync(next, writeBatches(batches.slice(cut)));
    const whole = join(directory, 'whole');
    cpSync(original, whole, { recursive: true });
    const untouched = await open(whole);
    assert.equal(untouched.consistentIndex, 3000, 'two logs without a gap are both read');
    assert.equal(await findInconsistency(untouched), undefined);
    await untouched.close();

    writeFileSync(log, writeBatches(batches.slice(0, cut - 1)));
    const raw = join(directory, 'raw');
    cpSync(original, raw, { recursive: true });
    const database = await openLevel({ path: join(raw, 'metadata'), cacheSizeBytes: 1 << 20 });
    const index = database
      .getSync(Buffer.from('\x0aconsistent_index'))
      ?.readUInt32BE(HEADER_BYTES + 4);
    await database.close();
    assert.equal(index, 3000, 'LevelDB itself skips the gap and says nothing');

    const backend = await open(original);
    assert.ok(backend.consistentIndex < 3000);
    assert.equal(await findInconsistency(backend), undefined);
    await backend.close();
    assert.ok(readdirSync(join(original, 'metadata')).includes('999999.log.broken'));
  });

  for (const isInterrupted of [false, true]) {
    const also = isInterrupted ? ', also if the start is interrupted then' : '';
    it(`is no reason to lose a log that LevelDB cannot open${also}`, async (test) => {
      const path = join(temporaryDirectory(test), 'backend');
      await writeInTwoParts(path);
      const [log = ''] = logsOf(path);
      const batches = readBatches(readFileSync(log));
      const half = Math.floor(batches.length / 2);
      const next = join(path, '999999.log');
      writeFileSync(log, writeBatches(batches.slice(0, half)));
      writeFileSync(next, writeBatches(batches.slice(half)));

      const disk: Disk = {
        ...nodeDisk,
        // For LevelDB, a log that it cannot open is as good as none.
        async link(from, to) {
          await nodeDisk.link(from, to);
          if (from === log) rmSync(log);
        },
        async open(file, mode, options) {
          if (isInterrupted && file === join(path, 'held-logs', '999999.log')) {
            throw new Error('interrupted');
          }
          return nodeDisk.open(file, mode, options);
        },
      };
      const opened = Backend.open({ path }, { ...dependencies, disk });
      if (isInterrupted) await assert.rejects(opened, /interrupted/);
      else await (await opened).close();
      const backend = await open(path);
      assert.equal(backend.consistentIndex, 3000);
      assert.equal(await findInconsistency(backend), undefined);
      await backend.close();
      assert.deepEqual(
        readdirSync(path).filter((name) => name.startsWith('held')),
        [],
      );
    });
  }

  it('does not start with records that LevelDB has left in its memtable', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    await writeInTwoParts(path);
    const manifest = new ManifestReader(nodeDisk, path);
    const idle = { compactRange: async () => {} };
    await assert.rejects(moveToTables(idle, manifest), /has not written its newest records/);
  });

  it('finds its logs read, and does not write them again', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    const warnings: string[] = [];
    const warn = (message: string): void => void warnings.push(message);
    const logger = { ...silentLogger, warn };
    // The last record of a log may be gone when it has been read: it is a deletion, and a merge has begun.
    for (let start = 0; start < 12; start++) {
      const backend = await Backend.open({ path }, { ...dependencies, logger });
      for (let key = 0; key < 200; key++)
        backend.put('lease', Buffer.from(`${key}`), Buffer.alloc(99));
      await backend.flush();
      for (let key = 0; key < 200; key++) backend.delete('lease', Buffer.from(`${key}`));
      await backend.close();
    }
    assert.deepEqual(warnings, []);
  });

  for (const [what, lose] of [
    ['all of a log', (log: string) => truncateSync(log)],
    ['a log with its name', (log: string) => rmSync(log)],
  ] as const) {
    const loseIn = async (test: TestContext, part: string): Promise<string> => {
      const path = join(temporaryDirectory(test), 'backend');
      await writeInTwoParts(path);
      const [log] = logsOf(join(path, part));
      assert.ok(log !== undefined);
      const batches = readBatches(readFileSync(log));
      writeFileSync(
        join(path, part, '999999.log'),
        writeBatches(batches.slice(batches.length / 2)),
      );
      lose(log);
      return path;
    };

    it(`may have lost ${what} and kept the next: that one is put aside`, async (test) => {
      const path = await loseIn(test, 'metadata');
      const backend = await open(path);
      assert.equal(await findInconsistency(backend), undefined);
      assert.equal(backend.consistentIndex, 0, 'the tables hold nothing yet');
      await backend.close();
      assert.ok(readdirSync(join(path, 'metadata')).includes('999999.log.broken'));
    });

    it(`cannot have lost ${what} with committed revisions: that is damage`, async (test) => {
      await assert.rejects(open(await loseIn(test, '')), /the newest revisions are missing/);
    });
  }

  it('may have kept only the start of a log of 3 GiB', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    await writeInTwoParts(path);
    const [log = ''] = logsOf(path);
    // The rest is a hole, which takes no space on the disk.
    truncateSync(log, 3 * 2 ** 30);
    const backend = await open(path);
    assert.equal(backend.consistentIndex, 3000);
    assert.equal(await findInconsistency(backend), undefined);
    await backend.close();
  });

  it('without damage nothing is cut', async (test) => {
    const path = join(temporaryDirectory(test), 'backend');
    await writeInTwoParts(path);
    const before = readdirSync(path);
    const [log = ''] = logsOf(path);
    const { end } = await followChain(nodeDisk, log, undefined);
    assert.equal(end, statSync(log).size);
    const backend = await open(path);
    assert.equal(backend.consistentIndex, 3000);
    await backend.close();
    assert.ok(!readdirSync(path).some((name) => name.endsWith('.broken')), String(before));
  });
});

describe('a log that is read block by block', () => {
  // The second batch is in five blocks. Only five bytes of its header are in the first one.
  const first = batchOf(1, BLOCK_BYTES - 7 - 12);
  const log = writeBatches([first, batchOf(2, 100_000), batchOf(3, 100)]);
  const afterFirst = { end: writeBatches([first]).length, nextSequence: 2 };

  async function follow(test: TestContext, bytes: Buffer): ReturnType<typeof followChain> {
    const path = join(temporaryDirectory(test), '000003.log');
    writeFileSync(path, bytes);
    return await followChain(nodeDisk, path, 1, BLOCK_BYTES);
  }

  it('may have a batch in many blocks', async (test) => {
    assert.deepEqual(await follow(test, log), { end: log.length, nextSequence: 4 });
  });

  it('ends before a batch that has lost a page', async (test) => {
    const torn = Buffer.from(log).fill(0, 69_632, 73_728);
    assert.deepEqual(await follow(test, torn), afterFirst);
  });

  it('ends before a batch that has lost its last blocks', async (test) => {
    assert.deepEqual(await follow(test, log.subarray(0, 2 * BLOCK_BYTES)), afterFirst);
  });
});

/** A batch of one record with this sequence number. */
function batchOf(sequence: number, sizeBytes: number): Buffer {
  const batch = Buffer.alloc(sizeBytes, 'value');
  batch.writeBigUInt64LE(BigInt(sequence), 0);
  batch.writeUInt32LE(1, 8);
  return batch;
}

/** 1,000 entries synced, 2,000 more only flushed. Small enough for one log file. */
async function writeInTwoParts(
  path: string,
): Promise<{ index: number; logBytes: number; metadataLogBytes: number }> {
  const backend = await open(path);
  for (let index = 1; index <= 1000; index++) applyEntry(backend, index);
  await backend.sync();
  const [log] = logsOf(path);
  assert.ok(log !== undefined);
  const logBytes = readFileSync(log).length;
  const metadataLogBytes = statSync(logsOf(join(path, 'metadata'))[0] ?? '').size;
  for (let index = 1001; index <= 3000; index++) {
    applyEntry(backend, index);
    if (index % 20 === 0) await backend.flush();
  }
  await backend.close();
  assert.equal(logsOf(path).length, 1);
  return { index: 1000, logBytes, metadataLogBytes };
}

/** Pages behind `from` are lost, changed or cut off. */
function damage(log: Buffer, from: number, seed: number): Buffer {
  const random = seededRandom(seed);
  const damaged = Buffer.from(log);
  const at = from + random.below(log.length - from);
  const kind = seed % 4;
  if (kind === 0) return damaged.subarray(0, at);
  if (kind === 1) return damaged.fill(0, at);
  if (kind === 2) {
    const page = Math.ceil(from / 4096) + random.below(Math.floor((log.length - from) / 4096));
    // The last page of the file is shorter.
    return damaged.fill(0, page * 4096, Math.min((page + 1) * 4096, log.length));
  }
  damaged.writeUInt8(damaged.readUInt8(at) ^ (1 << random.below(8)), at);
  return damaged;
}

/** Reads LevelDB's log format (doc/log_format.md in its repository), as much as the test needs. */
function readBatches(log: Buffer): Buffer[] {
  const batches: Buffer[] = [];
  let parts: Buffer[] = [];
  for (let offset = 0; offset < log.length;) {
    const left = BLOCK_BYTES - (offset % BLOCK_BYTES);
    if (left < 7) {
      offset += left;
      continue;
    }
    const length = log.readUInt16LE(offset + 4);
    const type = log.readUInt8(offset + 6);
    parts.push(log.subarray(offset + 7, offset + 7 + length));
    offset += 7 + length;
    if (type === 2 || type === 3) continue;
    batches.push(Buffer.concat(parts));
    parts = [];
  }
  return batches;
}

function writeBatches(batches: Buffer[]): Buffer {
  const parts: Buffer[] = [];
  let offset = 0;
  const push = (part: Buffer): void => {
    parts.push(part);
    offset += part.length;
  };
  for (const batch of batches) {
    for (let start = 0; start < batch.length;) {
      const left = BLOCK_BYTES - (offset % BLOCK_BYTES);
      if (left < 7) {
        push(Buffer.alloc(left));
        continue;
      }
      const end = Math.min(batch.length, start + left - 7);
      const type = start === 0 ? (end === batch.length ? 1 : 2) : end === batch.length ? 4 : 3;
      const head = Buffer.alloc(7);
      head.writeUInt16LE(end - start, 4);
      head.writeUInt8(type, 6);
      const data = batch.subarray(start, end);
      const crc = crc32c(data, crc32c(head.subarray(6)));
      head.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0, 0);
      push(head);
      push(data);
      start = end;
    }
  }
  return Buffer.concat(parts);
}
