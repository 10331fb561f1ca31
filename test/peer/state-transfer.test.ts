import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { withBody } from '../../src/http/peer-body.js';
import {
  ClusterQueries,
  fetchState,
  HttpPeerNetwork,
  NodePeerConnector,
} from '../../src/peer/index.js';
import { ManualClock } from '../support/manual-clock.js';
import { until } from '../support/wait.js';

const REQUEST = { clusterId: 1n, memberId: 2n, minIndex: 1, dataFormat: 3 };

/** Asks a made-up donor for the first piece, and leaves its response to the test. */
async function firstPiece(t: TestContext) {
  const clock = new ManualClock();
  const responses: ServerResponse[] = [];
  const server = createServer((request, response) =>
    withBody(request, response, () => {
      if (request.url?.endsWith('/piece')) responses.push(response);
      else response.end('transfer=a&index=1&term=1&confState=&v2Store=');
    }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const network = new HttpPeerNetwork(new NodePeerConnector());
  const queries = new ClusterQueries({ timeoutMs: 1 }, { clock, network });
  t.after(() => queries.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { pieces } = await fetchState({ queries, clock }, url, REQUEST);
  const piece = pieces[Symbol.asyncIterator]().next();
  await until(() => responses.length > 0);
  return { clock, piece, response: responses[0] as ServerResponse };
}

test('a piece may take longer than the time limit while its bytes arrive', async (t) => {
  const { clock, piece, response } = await firstPiece(t);
  for (const letter of 'slow') {
    response.write(letter);
    clock.advance(20_000);
  }
  response.end();
  assert.equal(String((await piece).value), 'slow');
});

test("the time limit of a request's body does not apply to its answer", async (t) => {
  const { piece, response } = await firstPiece(t);
  const timeoutMs = response.socket?.timeout;
  response.end();
  await piece;
  assert.equal(timeoutMs, 0);
});
