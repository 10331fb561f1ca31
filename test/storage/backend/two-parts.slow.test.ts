/** The revisions and the metadata of a store are from different moments, or from different stores. */
import assert from 'node:assert/strict';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.js';
import { silentLogger } from '../../../src/base/logger.js';
import { Backend, checkOpening } from '../../../src/storage/backend/index.js';
import { openLevel } from '../../../src/storage/backend/level-store.js';
import { PURGES_KEY } from '../../../src/storage/backend/purges.js';
import { StoreRemains } from '../../../src/storage/backend/store-remains.js';
import { nodeDisk } from '../../../src/storage/disk.js';
import { temporaryDirectory } from '../../support/directories.js';
import { revisionKey } from './entries.js';

const dependencies = { clock: systemClock, logger: silentLogger, disk: nodeDisk };
const newPath = (t: TestContext) => join(temporaryDirectory(t), 'backend');
type Step = (backend: Backend) => unknown;

const put =
  (count: number, text = 'value'): Step =>
  (backend) => {
    for (let done = 0; done < count; done++) {
      const index = backend.consistentIndex + 1;
      backend.put('key', revisionKey(index, 0), Buffer.from(text));
      backend.closeEntry(index, 1);
    }
  };
const remove =
  (main: number): Step =>
  (backend) =>
    backend.delete('key', revisionKey(main, 0), 'value'.length);
const purge: Step = (backend) => backend.defragment();

/** A copy of a store, or a new one, after these steps. */
async function storeAfter(t: TestContext, from: string | undefined, ...steps: Step[]) {
  const path = newPath(t);
  if (from !== undefined) cpSync(from, path, { recursive: true });
  const backend = await Backend.open({ path }, dependencies);
  for (const step of steps) await step(backend);
  await backend.close();
  return path;
}

function mix(t: TestContext, revisions: string, metadata: string): string {
  const path = newPath(t);
  cpSync(revisions, path, { recursive: true });
  rmSync(join(path, 'metadata'), { recursive: true });
  cpSync(join(metadata, 'metadata'), join(path, 'metadata'), { recursive: true });
  return path;
}

const contentOf = (path: string) =>
  readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(path, name)).isFile())
    .map((name) => [name, readFileSync(join(path, name))]);

const outcomeOf = (opening: Promise<{ consistentIndex: number }>): Promise<string> =>
  opening.then(
    ({ consistentIndex }) => `opens at ${consistentIndex}`,
    (error: Error) => `${error.name}: ${error.message}`,
  );

const kindOf = (outcome: string): string => outcome.replace(/:.*/, '');

/** What a start makes of a store before it reads the keys. A dry run must agree, and change nothing. */
async function opened(path: string): Promise<string> {
  const before = contentOf(path);
  const predicted = await outcomeOf(checkOpening(path, dependencies));
  assert.deepEqual(contentOf(path), before);
  const opening = Backend.open({ path }, dependencies);
  const outcome = await outcomeOf(opening.then((backend) => backend.close().then(() => backend)));
  // LevelDB has its own words for some damage.
  assert.equal(kindOf(predicted), kindOf(outcome));
  return outcome;
}

async function isSalvagedWhole(t: TestContext, path: string, index: number): Promise<boolean> {
  const remains = new StoreRemains(path, true, dependencies);
  await storeAfter(t, undefined, (target) => remains.read(target));
  return remains.isWhole && remains.index === index;
}

test('a store opens only if its two parts make one state', async (t) => {
  const written = await storeAfter(t, undefined, put(10));
  const longer = await storeAfter(t, written, put(5));
  const listed = await storeAfter(t, written, remove(3));
  const purged = await storeAfter(t, listed, purge);
  const purgedTwice = await storeAfter(t, purged, remove(4), purge);
  const purgedOtherwise = await storeAfter(t, written, remove(5), purge);
  const foreign = await storeAfter(t, undefined, put(10, 'other'));
  const cases: [string, string, string, RegExp][] = [
    ['the metadata lacks the last entries', longer, written, /opens at 10/],
    ['the metadata lacks a purge, but lists its keys', purged, listed, /opens at 10/],
    ['the metadata lacks a deletion', purged, written, /1 record\(s\) of keys are missing/],
    ['the metadata lacks the second deletion', purgedTwice, purged, /1 record\(s\).* missing/],
    ['the revisions lack the last entries', written, longer, /newest revisions are missing/],
    ['the revisions lack a purge', listed, purged, /deleted records of keys are back/],
    ['the revisions lack the second purge', purged, purgedTwice, /are back/],
    ['two members have purged as many records', purgedOtherwise, purged, /are back/],
    ['the revisions are those of another cluster', foreign, written, /of different stores/],
  ];
  for (const [title, revisions, metadata, expected] of cases) {
    await t.test(title, async () => {
      const path = mix(t, revisions, metadata);
      const isWhole = await isSalvagedWhole(t, path, metadata === longer ? 15 : 10);
      const outcome = await opened(path);
      assert.match(outcome, expected);
      assert.match(outcome, isWhole ? /^opens/ : /^BackendCorruptError/);
    });
  }

  await t.test('records that are back are counted, if no purge was recorded', async () => {
    const path = mix(t, listed, purged);
    const metadata = await openLevel({ path: join(path, 'metadata'), cacheSizeBytes: 0 });
    await metadata.del(PURGES_KEY).finally(() => metadata.close());
    const back = /1 deleted record\(s\) of keys are back/;
    await assert.rejects(checkOpening(path, dependencies), back);
    const readers: Step[] = [
      (backend) => backend.visitAll('key', () => {}),
      (backend) => backend.checkComplete(),
      async (backend) => {
        for await (const _ of (await backend.freeze()).visit('key', () => {}));
      },
    ];
    for (const read of readers) {
      const backend = await Backend.open({ path: mix(t, path, path) }, dependencies);
      await assert.rejects(async () => await read(backend), back);
      await assert.rejects(backend.close(), back);
    }
  });

  await t.test('the mark of the purges may be missing, damaged or old', async () => {
    for (const bytes of [undefined, Buffer.alloc(13, 0xf5), readFileSync(join(purged, 'PURGES'))]) {
      const path = mix(t, purgedTwice, purgedTwice);
      if (bytes === undefined) rmSync(join(path, 'PURGES'));
      else writeFileSync(join(path, 'PURGES'), bytes);
      assert.equal(await opened(path), 'opens at 10');
    }
  });

  await t.test('a purge goes on if its mark cannot be written', async () => {
    const path = mix(t, listed, listed);
    const backend = await Backend.open({ path }, dependencies);
    mkdirSync(join(path, 'PURGES'));
    await backend.defragment();
    await backend.close();
  });
});

test('a dry run ends like a start, whichever file is lost or truncated', async (t) => {
  const first = await storeAfter(t, undefined, put(10), remove(3), purge);
  const flush: Step = (backend) => backend.flush();
  const whole = await storeAfter(t, first, put(5), flush, put(5));
  const outcomes = new Set<string>();
  for (const [name, bytes] of contentOf(whole) as [string, Buffer][]) {
    if (!/\.log$|MANIFEST|CURRENT/.test(name)) continue;
    // A record of a log or manifest has a header of 7 bytes, with its length at offset 4.
    for (const sizeBytes of [undefined, 0, 7 + (bytes[4] ?? 0), bytes.length - 1]) {
      const path = mix(t, whole, whole);
      if (sizeBytes === undefined) rmSync(join(path, name));
      else writeFileSync(join(path, name), bytes.subarray(0, sizeBytes));
      outcomes.add(kindOf(await opened(path)));
    }
  }
  assert.deepEqual([...outcomes].sort(), [
    'BackendCorruptError',
    'opens at 10',
    'opens at 15',
    'opens at 20',
  ]);
});
