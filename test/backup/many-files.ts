import { parentPort, workerData } from 'node:worker_threads';
import { expiredFiles } from '../../src/backup/expired.js';
import { namedFile } from '../../src/backup/file-names.js';
import { type BackupStorage, chainsOf, planRestore, readCatalog } from '../../src/backup/index.js';
import { systemClock } from '../../src/base/clock.js';
import { positionAt } from './saved-hours.js';

/** Works with the names of 50,000 files, in a thread of its own, so that its memory can be limited. */

const DIRECTORIES = 10;
const LOGS = 5000;

/** Names of files, of which each is made when it is listed. */
function* namesAfter(after: string): Generator<string> {
  const file = { cluster: 'c1', timeline: '20261217T000000.000Z', sizeBytes: 1 };
  for (let directory = 0; directory < DIRECTORIES * LOGS; directory += LOGS) {
    const at = { ...file, ...positionAt(directory), directory, first: directory };
    const full = namedFile({ ...at, kind: 'full' }).name;
    if (full <= after) continue;
    for (let index = directory + 1; index <= directory + LOGS; index++) {
      const log = { ...at, ...positionAt(index), first: index };
      const { name } = namedFile({ ...log, kind: 'segment' });
      if (name > after) yield name;
    }
    yield full;
  }
}

let namesInThisTurn = 0;
let namesInOneTurn = 0;

const refuse = (): never => {
  throw new Error('only the names are there');
};

const storage: BackupStorage = {
  url: 'names:',
  async *list(_, after = '') {
    for (const name of namesAfter(after)) {
      namesInThisTurn++;
      namesInOneTurn = Math.max(namesInOneTurn, namesInThisTurn);
      yield name;
    }
  },
  write: refuse,
  read: refuse,
  remove: refuse,
};

const clock = {
  setImmediate(callback: () => void) {
    namesInThisTurn = 0;
    systemClock.setImmediate(callback);
  },
};

async function countExpired() {
  let files = 0;
  const baseIntervalMs = LOGS * 60_000;
  // One more interval is kept, so the first three directories have expired.
  const options = { baseIntervalMs, retentionMs: (DIRECTORIES - 5) * baseIntervalMs };
  for await (const group of expiredFiles(storage, 'c1', clock, options)) files += group.length;
  return { files, namesInOneTurn };
}

async function findWay() {
  const timelines = await readCatalog(storage, clock);
  const { full, segments } = await planRestore(storage, timelines, { revision: 2.5 * LOGS });
  const ends = timelines.flatMap(chainsOf).map(({ end }) => end.index);
  return { full: full.index, segments: segments.length, ends };
}

parentPort?.postMessage(await (workerData === 'expired' ? countExpired() : findWay()));
