import {
  KV,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from '../../src/proto/generated/etcdserverpb.js';
import { callMethod } from '../call.js';
import { Connections } from '../load/connections.js';
import { UnaryLoad } from '../load/unary-load.js';
import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import { CountingWatcher } from './watcher.js';
import { fillKeys, keepCalling, list, rangeOf, settle, timeWork } from './work.js';

const WRITERS = { connections: 10, streams: 10 };
const LISTERS = 2;
const LISTED_KEYS = 10;
/** The server visits the whole prefix, and the client has little to read. */
const NEWEST_KEYS = KV.methods.range.request.encode({
  ...rangeOf('/listed/'),
  limit: LISTED_KEYS,
  sortOrder: RangeRequest_SortOrder.DESCEND,
  sortTarget: RangeRequest_SortTarget.MOD,
  serializable: true,
});

/** From a large deletion, with which the writers begin, until a watcher has their last put. The listers go on until then. */
export async function measureDeletion(bench: RowBench, scale: number): Promise<Measures> {
  const keys = bench.size(8000, 500) * scale;
  const puts = bench.size(10_000, 100) * scale;
  const server = await bench.startServer();
  await fillKeys(bench, '/listed/', bench.size(100_000, 2000));
  await fillKeys(bench, '/old/', keys);
  await settle(bench);
  const target = { ...bench.targetOfJobs(), profile: false };
  const connections = new Connections(target);
  const workload = { kind: 'put', prefix: '/pods/', keys: 100, valueBytes: 16 } as const;
  const writers = new UnaryLoad({ ...target, ...WRITERS, workload }, connections, puts);
  return connections.within(async () => {
    const [client, listers] = [await connections.openOne(), await connections.open(LISTERS)];
    const { header } = await callMethod(client, KV.methods.range, { key: Buffer.from('/') });
    const watcher = new CountingWatcher();
    const startRevision = (header?.revision ?? 0) + 1;
    const watched = watcher.watch(client, { prefix: '/pods/', startRevision, events: puts });
    watched.catch(connections.fail);
    let lists = 0;
    keepCalling(listers, async (lister) => {
      await list(lister, NEWEST_KEYS, LISTED_KEYS);
      lists++;
    }).catch(connections.fail);
    await settle(bench);
    const remove = async (): Promise<void> => {
      const { deleted } = await callMethod(client, KV.methods.deleteRange, rangeOf('/old/'));
      if (deleted !== keys) throw new Error(`${deleted} of ${keys} keys were deleted`);
    };
    const write = async (): Promise<void> => {
      await writers.idle;
      if (writers.failures > 0) throw new Error(`${writers.failures} of ${puts} puts failed`);
    };
    await writers.start();
    lists = 0;
    const measures = await timeWork([server], {
      run: () => Promise.all([remove(), write(), watched]),
      describeProgress: () => `the watcher has ${watcher.events} of ${puts} events`,
    });
    return { ...measures, lists };
  });
}
