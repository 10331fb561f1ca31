/** Loaded into a member before its program: answers {@link censusOf}. */
import { createServer } from 'node:net';
import { isMainThread } from 'node:worker_threads';
import { censusAddress, takeCensus } from './census.js';

if (isMainThread) {
  createServer((socket) => socket.end(JSON.stringify(takeCensus())))
    .listen(censusAddress(process.pid))
    .unref();
}
