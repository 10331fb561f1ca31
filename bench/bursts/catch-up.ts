import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { KV } from '../../src/proto/generated/etcdserverpb.js';
import { Connections } from '../load/connections.js';
import type { Measures } from '../measures.js';
import type { RowBench } from '../rows/row.js';
import { CountingWatcher } from './watcher.js';
import { settle, timeWork, withinLimit } from './work.js';

const PREFIX = '/objects/';
const KEYS = 100;
const VALUE_BYTES = 100_000;
const WRITERS = 20;
/** Of the first put into an empty store. */
const FIRST_REVISION = 2;

/** One watcher reads a history of large values. Then two read it together, from its start and from its middle. */
export async function measureCatchUp(bench: RowBench, puts: number): Promise<Measures> {
  const server = await bench.startServer();
  await writeHistory(server.clientPort, puts);
  await settle(bench);
  const connections = new Connections(bench.targetOfJobs());
  const watchers: CountingWatcher[] = [];
  const watchAfter = async (skipped: number): Promise<void> => {
    const watcher = new CountingWatcher();
    watchers.push(watcher);
    await watcher.watch(await connections.openOne(), {
      prefix: PREFIX,
      startRevision: FIRST_REVISION + skipped,
      events: puts - skipped,
    });
  };
  return connections.within(() =>
    timeWork([server], {
      async run() {
        await watchAfter(0);
        await Promise.all([watchAfter(0), watchAfter(puts / 2)]);
      },
      describeProgress: () =>
        `the watchers have ${watchers.map(({ events }) => events).join(', ')} of ${puts} events`,
    }),
  );
}

/** Uses Node's HTTP/2 client, because ours sends no message that needs several frames. */
async function writeHistory(port: number, puts: number): Promise<void> {
  // The calls report a broken session.
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => {});
  let begun = 0;
  const write = async (): Promise<void> => {
    while (begun < puts) await put(session, `${PREFIX}${begun++ % KEYS}`);
  };
  try {
    await withinLimit({
      run: () => Promise.all(Array.from({ length: WRITERS }, write)),
      describeProgress: () => `${begun} of ${puts} puts have begun`,
    });
  } finally {
    session.destroy();
  }
}

async function put(session: ClientHttp2Session, key: string): Promise<void> {
  const { path, request } = KV.methods.put;
  const message = request.encode({ key: Buffer.from(key), value: randomBytes(VALUE_BYTES) });
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  const call = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  let isAnswered = false;
  call.on('data', () => {
    isAnswered = true;
  });
  call.end(Buffer.concat([prefix, message]));
  await once(call, 'close');
  if (!isAnswered) throw new Error('a put of the history failed');
}
