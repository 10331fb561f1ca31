import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { answerOnFullDisk } from '../../src/http/index.js';
import type { ClosedData } from '../../src/http/starting.js';

async function findings(context: TestContext, known?: ClosedData): Promise<unknown[]> {
  const server = createServer((request, response) => answerOnFullDisk(request, response, known));
  context.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const answer = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/findings`);
  const { verdict, lastMembers } = (await answer.json()) as Record<string, unknown>;
  return [verdict, lastMembers];
}

test('a member with closed data lists the members of its last run, not those of its flags', async (context) => {
  const member = { clientUrls: ['http://b:2379'], isLearner: false };
  const lastMembers = [{ ...member, id: 0xbn, name: 'b', peerUrls: ['http://b:2380'] }];
  assert.deepEqual(await findings(context, { lastMembers, initialNames: ['x', 'y'] }), [
    'this member cannot open its data; the members were b',
    [{ ...member, id: 'b', name: 'b' }],
  ]);
});

test('the metrics port, which is given no names, shows none', async (context) => {
  assert.deepEqual(await findings(context), ['this member cannot open its data', undefined]);
});
