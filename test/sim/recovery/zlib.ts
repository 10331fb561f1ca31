import type { Transform, TransformCallback } from 'node:stream';
import { createGunzip, createGzip, gunzipSync, gzipSync } from 'node:zlib';
import { asError } from '../../../src/base/errors.js';
import type { Scheduler } from '../scheduler.js';

/**
 * Makes gzip's streams work in this thread, for the rest of the process. Node's own use other
 * threads, whose timing no seed decides.
 */
export function compressInThisThread(scheduler: Scheduler): void {
  replaceWork(createGzip(), gzipSync, scheduler);
  replaceWork(createGunzip(), gunzipSync, scheduler);
}

function replaceWork(
  sample: Transform,
  work: (bytes: Buffer) => Buffer,
  scheduler: Scheduler,
): void {
  const inputs = new WeakMap<Transform, Buffer[]>();
  Object.assign(Object.getPrototypeOf(sample.destroy()), {
    _transform(this: Transform, block: Buffer, _: string, done: TransformCallback) {
      scheduler.awaitStreams();
      inputs.set(this, [...(inputs.get(this) ?? []), block]);
      done();
    },
    _flush(this: Transform, done: TransformCallback) {
      try {
        this.push(work(Buffer.concat(inputs.get(this) ?? [])));
      } catch (error) {
        return done(asError(error));
      }
      done();
    },
  });
}
