import {
  Compare_CompareResult,
  Compare_CompareTarget,
  KV,
} from '../../src/proto/generated/etcdserverpb.js';
import { callMethod } from '../call.js';
import type { LoadConnection } from '../load/connection.js';
import { Connections } from '../load/connections.js';
import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import { fillKeys, keepCalling, list, rangeOf, settle, timeWork } from './work.js';

const WRITERS = 16;
const LISTED_KEYS = 2000;
const LIST = KV.methods.range.request.encode({ ...rangeOf('/pods/'), serializable: true });
/** It holds for every key, so the server has to look at all of them. */
const IS_UNCHANGED = {
  ...rangeOf('/config/'),
  target: Compare_CompareTarget.MOD,
  result: Compare_CompareResult.LESS,
  modRevision: 1e9,
};

async function compareAndPut(client: LoadConnection, key: string): Promise<void> {
  const { succeeded } = await callMethod(client, KV.methods.txn, {
    compare: [IS_UNCHANGED],
    success: [{ requestPut: { key: Buffer.from(key), value: Buffer.from('v') } }],
  });
  if (!succeeded) throw new Error('a comparison did not hold');
}

/** The lister and the writers go on until both have their number of answers, so it shows if either side starves. */
export async function measureComparisons(bench: RowBench, scale: number): Promise<Measures> {
  const wanted = { lists: bench.size(160, 2) * scale, transactions: bench.size(16, 2) * scale };
  const server = await bench.startServer();
  await fillKeys(bench, '/config/', bench.size(50_000, 5000));
  await fillKeys(bench, '/pods/', LISTED_KEYS);
  await settle(bench);
  const connections = new Connections(bench.targetOfJobs());
  return connections.within(async () => {
    const [writers, listers] = [await connections.open(WRITERS), await connections.open(1)];
    const done = { lists: 0, transactions: 0 };
    const run = (): Promise<void> =>
      new Promise((resolve, reject) => {
        const count = (kind: keyof typeof done): void => {
          done[kind]++;
          if (done.lists >= wanted.lists && done.transactions >= wanted.transactions) resolve();
        };
        keepCalling(writers, async (writer, index) => {
          await compareAndPut(writer, `/state/${index}`);
          count('transactions');
        }).catch(reject);
        keepCalling(listers, async (lister) => {
          await list(lister, LIST, LISTED_KEYS);
          count('lists');
        }).catch(reject);
      });
    const measures = await timeWork([server], {
      run,
      describeProgress: () =>
        `${done.lists} of ${wanted.lists} lists, ${done.transactions} of ${wanted.transactions} transactions`,
    });
    return { ...measures, ...done };
  });
}
