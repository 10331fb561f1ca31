import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import test, { type TestContext } from 'node:test';
import { HttpRequest } from '@smithy/core/protocols';
import { S3Http } from '../../src/backup/storage/s3/http.js';
import { ManualClock } from '../support/manual-clock.js';
import { until } from '../support/wait.js';
import { listen } from './s3-relay.js';

/** Starts a call with a time-out of 10 s, whose answer the test sends byte by byte. */
async function startCall(t: TestContext) {
  const clock = new ManualClock();
  let timers = 0;
  const http = new S3Http(undefined, {
    setTimeout(callback, delayMs) {
      timers++;
      return clock.setTimeout(callback, delayMs);
    },
  });
  t.after(() => http.destroy());
  const server = createServer();
  const port = await listen(t, server);
  const request = new HttpRequest({ protocol: 'http:', hostname: '127.0.0.1', port });
  const call = http.handle(request, { requestTimeout: 10_000 });
  const response: ServerResponse = (await once(server, 'request'))[1];
  const sendByte = async (): Promise<void> => {
    const before = timers;
    response.write('x');
    await until(() => timers > before);
  };
  return { clock, call, response, sendByte };
}

test('a slow answer may take any time', async (t) => {
  const { clock, call, response, sendByte } = await startCall(t);
  for (let count = 0; count < 100; count++) {
    clock.advance(9000);
    await sendByte();
  }
  response.end();
  assert.equal((await call).response.body.bytes.length, 100);
});

test('an answer that stands still fails', async (t) => {
  const { clock, call, sendByte } = await startCall(t);
  await sendByte();
  clock.advance(10_000);
  await assert.rejects(call, /nothing was sent or received for 10 s/);
});
