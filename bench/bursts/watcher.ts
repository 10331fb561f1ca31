import { Watch } from '../../src/proto/generated/etcdserverpb.js';
import type { LoadConnection } from '../load/connection.js';
import { RangeCounter } from '../load/range-counter.js';
import { writerOf } from '../load/single-call.js';
import { EVENTS_TAG } from '../load/watches.js';
import { rangeOf } from './work.js';

/** Counts the events of a watch without copying them, so it reads faster than a server sends. */
export class CountingWatcher {
  readonly #counter = new RangeCounter(false, EVENTS_TAG);

  get events(): number {
    return this.#counter.keys;
  }

  /** Resolves when so many events have come. Rejects if the stream ends. */
  watch(
    client: LoadConnection,
    { prefix, startRevision, events }: { prefix: string; startRevision: number; events: number },
  ): Promise<void> {
    const { path, request } = Watch.methods.watch;
    return new Promise((resolve, reject) => {
      const streamId = client.stream(path, {
        data: (bytes, start, end) => {
          this.#counter.data(bytes, start, end);
          if (this.events >= events && this.#counter.isComplete) resolve();
        },
        end: () => reject(new Error(`a watch ended after ${this.events} of ${events} events`)),
      });
      const createRequest = { ...rangeOf(prefix), startRevision };
      client.send(streamId, writerOf(request.encode({ createRequest })));
      client.flush();
    });
  }
}
