import { KV } from '../../src/proto/generated/etcdserverpb.js';
import type { LoadConnection } from './connection.js';
import { Connections } from './connections.js';
import type { JobResult, List, ListJob } from './jobs.js';
import { Meter } from './meter.js';
import { RangeCounter } from './range-counter.js';
import { streamOn } from './single-call.js';
import { endOfPrefix, keyName } from './workloads.js';

/** Lists as an API server does: later pages at the revision of the first. Rejects if keys or values are missing. */
export async function listOn(connection: LoadConnection, list: List): Promise<void> {
  const { prefix, limit = 0, isStream = false } = list;
  const { path, request } = isStream ? KV.methods.rangeStream : KV.methods.range;
  const rangeEnd = Buffer.from(endOfPrefix(prefix));
  let keys = 0;
  let revision = 0;
  let page: RangeCounter;
  do {
    const key = Buffer.from(keys === 0 ? prefix : `${keyName(prefix, keys - 1)}\0`);
    page = new RangeCounter(isStream);
    await streamOn(connection, path, request.encode({ key, rangeEnd, limit, revision }), page.data);
    if (!page.isComplete || page.sizeBytes <= page.keys * list.valueBytes) {
      throw new Error(`${path} failed after ${keys + page.keys} keys`);
    }
    keys += page.keys;
    revision ||= page.revision;
  } while (page.hasMore);
  if (keys !== list.keys) throw new Error(`${path} gave ${keys} keys instead of ${list.keys}`);
}

/** Times one list. */
export function runListJob(job: ListJob): Promise<JobResult> {
  const connections = new Connections(job);
  return connections.within(async () => {
    const [connection] = await connections.open(1);
    if (connection === undefined) throw new Error('no connection');
    const meter = new Meter(job);
    meter.open();
    await listOn(connection, job);
    meter.close();
    return meter.measured;
  });
}
