import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLogger } from '../../src/base/logger.js';
import type { Answer } from '../../src/peer/index.js';
import { PeerRequestError } from '../../src/peer/index.js';
import type { PeerRequests } from '../../src/peer/network.js';
import { initialClusterOf } from '../../src/server/state/initial-cluster.js';
import { BootstrapGate } from '../../src/start/bootstrap-gate.js';
import { ManualClock } from '../support/manual-clock.js';

const OPTIONS = {
  name: 'a',
  initialClusterToken: 'token',
  initialMembers: ['a', 'b', 'c'].map((name) => ({ name, peerUrls: [`http://${name}:2380`] })),
};
const INITIAL_CLUSTER = initialClusterOf(OPTIONS);

/** Another initial member. It never answers if it has no `clusterId`. */
interface Other {
  clusterId?: bigint;
  hasHadLeader?: boolean;
  /** Whether it knows that this member has served. */
  knows?: boolean;
  delayMs?: number;
  /** What it tells at `/kvorum/member`. */
  facts?: object;
}

/** Starts a member `a` beside `b` and `c`, waits for a minute, and tells whether it may take part. */
async function mayTakePart(others: Readonly<Record<string, Other>>): Promise<boolean> {
  const clock = new ManualClock();
  const exchange: PeerRequests['exchange'] = ({ url, path }, { totalMs = 0 }) =>
    new Promise((resolve, reject) => {
      const other = others[url.host.replace(/:.*/, '')];
      clock.setTimeout(() => reject(new PeerRequestError('deadline exceeded')), totalMs);
      if (other?.clusterId !== undefined) {
        clock.setTimeout(() => resolve(answerOf(other, path)), other.delayMs ?? 1);
      }
    });
  const network = {
    createRequests: () => ({ exchange, close() {} }),
    addressOf: async (host: string) => host,
  };
  const gate = new BootstrapGate(OPTIONS, INITIAL_CLUSTER, {
    clock,
    logger: silentLogger,
    network,
    remember: async () => {},
  });
  let isOpen = false;
  const opened = gate.opened().then(() => {
    isOpen = true;
  });
  for (let passedMs = 0; passedMs < 60_000 && !isOpen; passedMs += 100) {
    clock.advance(100);
    await Promise.race([opened, new Promise(setImmediate)]);
  }
  return isOpen;
}

function answerOf(
  { clusterId = 0n, hasHadLeader, knows, facts = {} }: Other,
  path: string,
): Answer {
  const members = INITIAL_CLUSTER.members.map(({ id, name, peerUrls }) => ({
    id: `${id}`,
    name,
    peerURLs: peerUrls,
    clientURLs: knows ? [`http://${name}:2379`] : [],
  }));
  const stage = hasHadLeader
    ? { stage: 'running', origin: '', landmarks: [{ index: 9, term: 2 }] }
    : { stage: 'founded', origin: 'empty' };
  const standing = { cluster: clusterId.toString(16), ...stage };
  const body = JSON.stringify(
    { '/members': members, '/kvorum/member': facts, '/kvorum/standing': standing }[path] ??
      hasHadLeader,
  );
  return {
    status: 200,
    headers: { 'x-etcd-cluster-id': clusterId.toString(16) },
    body: Buffer.from(body.replace(/"id":"(\d+)"/g, '"id":$1')),
  };
}

const { clusterId } = INITIAL_CLUSTER;

test('a new member takes part once most initial members know of no cluster', async () => {
  assert.equal(await mayTakePart({ b: { clusterId, hasHadLeader: false } }), true);
  assert.equal(await mayTakePart({}), false);
});

test('a new member takes part once a running cluster has not heard of it', async () => {
  assert.equal(await mayTakePart({ c: { clusterId, hasHadLeader: true } }), true);
});

test('initial members over a slow network find each other, also beside one that is silent', async () => {
  const delayMs = 3000;
  assert.equal(await mayTakePart({ b: { clusterId, hasHadLeader: false, delayMs } }), true);
  assert.equal(await mayTakePart({ c: { clusterId, hasHadLeader: true, delayMs } }), true);
});

test('a member that has served is refused', async () => {
  const others = { b: {}, c: { clusterId, hasHadLeader: true, knows: true } };
  await assert.rejects(mayTakePart(others), /its data is gone/);
});

test('a majority without data waits for the answer of a slower survivor', async () => {
  const survivor = { clusterId, hasHadLeader: true, knows: true, delayMs: 700 };
  const others = { b: { clusterId, hasHadLeader: false }, c: survivor };
  await assert.rejects(mayTakePart(others), /its data is gone/);
});

test('the members of another cluster cannot tell whether a member has served in this one', async () => {
  assert.equal(await mayTakePart({ b: { clusterId: 5n, hasHadLeader: true } }), false);
  assert.equal(await mayTakePart({ b: { clusterId: 5n, hasHadLeader: false } }), false);
});

test('the leader must say that it has had no acknowledgement from a new member', async () => {
  const idOf = (wanted: string) =>
    INITIAL_CLUSTER.members.find(({ name }) => name === wanted)?.id.toString(16);
  const running = (followers: unknown) => ({
    clusterId,
    hasHadLeader: true,
    facts: { leader: idOf('b'), followers },
  });
  const c = running(null);
  assert.equal(await mayTakePart({ b: running([idOf('c')]), c }), true);
  assert.equal(await mayTakePart({ b: running(null), c }), false);
  assert.equal(await mayTakePart({ c }), false);
  await assert.rejects(mayTakePart({ b: running([idOf('a')]), c }), /its data is gone/);
});
