import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listOf, SERVICE_CAUSES } from '../../src/findings/catalog.js';
import { ClosedMembers } from '../../src/findings/closed-members.js';
import type { Member } from '../../src/membership/index.js';

const findings = listOf({ out_of_service: SERVICE_CAUSES.full.trouble });
const CLOSED = JSON.stringify({ findings });

/** Member 1 of the members 1, 2, … with these client URLs. A URL without an answer refuses. */
function start(urls: string[][], answers: Record<string, string>) {
  const members = urls.map((clientUrls, at): Member => {
    return { id: BigInt(at + 1), name: '', peerUrls: [], clientUrls, isLearner: false };
  });
  const asked: string[] = [];
  const connected = new Map<bigint, { activeSinceMs: number | undefined }>();
  const closed = new ClosedMembers({
    memberId: 1n,
    peerStatistics: connected,
    cluster: { members: () => members },
    queries: {
      async exchange(url) {
        asked.push(url);
        const body = Buffer.from(answers[url] ?? assert.fail('connection refused'));
        return { status: 200, headers: {}, body };
      },
    },
  });
  const ids = () => members.map(({ id }) => id).filter((id) => closed.has(id));
  const connect = (id: bigint) => connected.set(id, { activeSinceMs: 0 });
  return { closed, asked, ids, connect };
}

test('only unreachable members are asked, and an answer ends when its member connects', async () => {
  const { closed, asked, ids, connect } = start([['a'], ['b'], ['refuses', 'c']], { c: CLOSED });
  connect(2n);
  await closed.sample();
  assert.deepEqual([asked, ids()], [['refuses', 'c'], [3n]]);
  connect(3n);
  assert.deepEqual(ids(), []);
});

test('a URL that several members advertise is not asked', async () => {
  const answers = { balancer: CLOSED, c: CLOSED };
  const { closed, ids } = start([['a'], ['balancer', 'b'], ['balancer', 'c']], answers);
  await closed.sample();
  assert.deepEqual(ids(), [3n]);
});

test('any other answer leaves the member unreachable', async () => {
  const running = JSON.stringify({ findings, position: {} });
  const starting = JSON.stringify({ findings: listOf({ starting: '' }) });
  for (const b of [running, starting, '404 page not found', 'null', '{}', '{"findings":[null]}']) {
    const answers = { b: CLOSED };
    const { closed, ids } = start([['a'], ['b']], answers);
    await closed.sample();
    assert.deepEqual(ids(), [2n]);
    answers.b = b;
    await closed.sample();
    assert.deepEqual(ids(), [], b);
  }
});
