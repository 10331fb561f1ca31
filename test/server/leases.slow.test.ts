import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, it } from 'node:test';
import { systemClock } from '../../src/base/clock.js';
import { EtcdError, errorText } from '../../src/base/errors.js';
import { silentLogger } from '../../src/base/logger.js';
import { createPeerHandler } from '../../src/http/index.js';
import { Caller, Lessor } from '../../src/lease/index.js';
import type { MemberRequest } from '../../src/peer/cluster-queries.js';
import { ClusterQueries, HttpPeerNetwork, NodePeerConnector } from '../../src/peer/index.js';
import {
  LeaseCheckpointRequest,
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
} from '../../src/proto/generated/etcdserverpb.js';
import { LeaseInternalRequest } from '../../src/proto/generated/leasepb.js';
import { encodeInternalRequest, NOBODY, RequestKind } from '../../src/proto/internal-request.js';
import { EntryType } from '../../src/raft/index.js';
import { MemberLeases } from '../../src/server/leases/index.js';
import { LeadershipCheck } from '../../src/server/leases/leadership-check.js';
import { LeaseCheckpoints } from '../../src/server/leases/lease-checkpoints.js';
import { MAX_QUEUED } from '../../src/server/leases/lease-forwarding.js';
import {
  BATCH_PATH,
  decodeBatch,
  EXPIRED,
  encodeBatch,
  MUST_WAIT,
  NOT_PRIMARY,
} from '../../src/server/leases/renewal-batch.js';
import { OwnRequests } from '../../src/server/own-requests.js';
import { FACTS } from '../support/facts.js';
import { useLimits } from '../support/limits.js';
import { ManualClock } from '../support/manual-clock.js';

const URL = 'http://leader';

/** Lets promises that are settled have their say. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** One member, whose place in the cluster and in the log the test decides. */
function createMember(overrides: { checkpoints?: boolean; electionTimeoutMs?: number } = {}) {
  const clock = new ManualClock();
  const lessor = new Lessor(
    { minTtlSeconds: 2 },
    { clock, records: { putLease: () => {}, deleteLease: () => {} } },
  );
  const state = {
    isLeader: false,
    leader: 1n,
    term: 1,
    committedIndex: 5,
    appliedIndex: 5,
    isEntryOpen: false,
    /** Entries after `committedIndex` that a follower may have committed. */
    announced: 0,
    readers: [] as ((error: null) => void)[],
    leaderUrls: undefined as readonly string[] | undefined,
    readError: null as Error | null,
    confirmedAtMs: Number.NEGATIVE_INFINITY,
    /** Clients read all the time, so the others are asked without this member's leases. */
    isRead: true,
    /** Proposals of this member's own are neither committed nor lost yet. */
    isLogSlow: false,
    /** If set, proposals wait here, in the order of the log. Each function applies one. */
    unapplied: undefined as (() => void)[] | undefined,
    /** The entries after `appliedIndex`. */
    logged: [] as Buffer[],
    sent: [] as (MemberRequest & { url: string })[],
    underWay: 0,
    mostUnderWay: 0,
    proposed: [] as { kind: RequestKind; body: Uint8Array }[],
    answer: async (_path: string, _body: Uint8Array): Promise<{ status: number; body: Buffer }> => {
      throw new Error('connection refused');
    },
  };
  /** Proposals are committed and applied at once. */
  const propose = (kind: RequestKind, body: Uint8Array): void => {
    state.proposed.push({ kind, body });
    if (kind !== RequestKind.leaseCheckpoint) return;
    for (const { id, remainingTtl } of LeaseCheckpointRequest.decode(body).checkpoints) {
      lessor.checkpoint(id, remainingTtl);
    }
  };
  const inOrder = (apply: () => void): void => {
    if (state.unapplied === undefined) apply();
    else state.unapplied.push(apply);
  };
  const leases = new MemberLeases(
    {
      electionTimeoutMs: overrides.electionTimeoutMs ?? 1000,
      requestTimeoutMs: 7000,
      checkpoints: overrides.checkpoints ?? false,
    },
    {
      clock: clock.scope,
      scope: clock.scope,
      lessor,
      node: {
        get isLeader() {
          return state.isLeader;
        },
        get term() {
          return state.term;
        },
        entries: (first, last) =>
          state.logged
            .map((data, at) => ({
              type: EntryType.normal,
              term: 1,
              index: state.appliedIndex + 1 + at,
              data,
            }))
            .filter(({ index }) => index >= first && index <= last),
        get lastIndex() {
          return state.appliedIndex + state.logged.length;
        },
        get committedIndex() {
          return state.committedIndex;
        },
        get visibleIndex() {
          return state.committedIndex + state.announced;
        },
        get leader() {
          return state.leader;
        },
      },
      backend: {
        get consistentIndex() {
          return state.appliedIndex;
        },
        get isEntryOpen() {
          return state.isEntryOpen;
        },
      },
      cluster: {
        member: (id) =>
          state.leaderUrls && {
            id,
            name: 'leader',
            isLearner: false,
            clientUrls: [],
            peerUrls: state.leaderUrls,
          },
      },
      reads: {
        wait(callback) {
          assert.ok(state.announced > 0, 'nothing is announced');
          state.readers.push(callback);
        },
        get confirmedAtMs() {
          if (state.isRead && state.readError === null) state.confirmedAtMs = clock.nowMs();
          return state.confirmedAtMs;
        },
        confirm: (callback) => {
          if (state.readError === null) state.confirmedAtMs = clock.nowMs();
          callback(state.readError);
        },
      },
      requests: new OwnRequests({
        auth: { ownRequester: NOBODY },
        logger: silentLogger,
        proposals: {
          submit(kind, body, _requester, callback) {
            inOrder(() => {
              propose(kind, body);
              callback(null, undefined);
            });
          },
          submitInBothForms: () => assert.fail('leases have one form'),
          proposeAsLeader: (kind, bodies) => {
            if (state.isLogSlow) return;
            for (const body of bodies) inOrder(() => propose(kind, body));
          },
        },
      }),
      queries: {
        exchange: async (url, request) => {
          state.sent.push({ ...request, url });
          state.underWay++;
          state.mostUnderWay = Math.max(state.mostUnderWay, state.underWay);
          try {
            const answer = await state.answer(request.path, request.body ?? Buffer.alloc(0));
            return { ...answer, headers: {} };
          } finally {
            state.underWay--;
          }
        },
      },
    },
  );
  leases.start();
  const lead = (): void => {
    state.isLeader = true;
    lessor.promote(0);
  };
  return { clock, lessor, state, leases, lead };
}

type Member = ReturnType<typeof createMember>;

/** Has a member's requests answered by another one. */
function connect(follower: Member, leader: Member): void {
  follower.state.leaderUrls = [URL];
  follower.state.answer = async (path, body) => {
    const { peerAnswers } = leader.leases;
    const answer = await (path === BATCH_PATH
      ? peerAnswers.keepAllAlive(body)
      : path === '/leases'
        ? peerAnswers.keepAlive(body)
        : peerAnswers.timeToLive(body));
    return 'text' in answer ? { status: answer.status, body: Buffer.from(answer.text) } : answer;
  };
}

/** A leader that takes no batches. `renew` returns the TTL. */
function etcdThat(renew: (id: bigint) => Promise<number>): Member['state']['answer'] {
  return async (path, body) => {
    if (path === BATCH_PATH) return { status: 404, body: Buffer.from('404 page not found') };
    const { id } = LeaseKeepAliveRequest.decode(body);
    return { status: 200, body: LeaseKeepAliveResponse.encode({ id, ttl: await renew(id) }) };
  };
}

/** Holds back the leader's responses; the returned function lets them arrive. */
function holdResponses({ state }: Member): () => Promise<void> {
  const { answer } = state;
  const gates: (() => void)[] = [];
  state.answer = async (path, body) => {
    const response = await answer(path, body);
    await new Promise<void>((resolve) => gates.push(resolve));
    return response;
  };
  return async () => {
    await settle();
    for (const open of gates.splice(0)) open();
    await settle();
  };
}

/** Lets turns pass and responses arrive, until nothing is in flight. */
async function deliverAll({ clock, state }: Member, deliver: () => Promise<void>): Promise<void> {
  while (state.underWay > 0) {
    await deliver();
    for (let turn = 0; turn < 20; turn++) clock.advance(1);
  }
}

const idsUpTo = (length: number): bigint[] =>
  Array.from({ length }, (_, index) => BigInt(index + 1));

/** What becomes of a promise, as text. */
function watch(promise: Promise<unknown>): { outcome: string } {
  const watched = { outcome: 'pending' };
  promise.then(
    (value) => {
      watched.outcome = String(value);
    },
    (error: unknown) => {
      watched.outcome = errorText(error);
    },
  );
  return watched;
}

describe('Lease requests on the leader', () => {
  it('are answered at once', () => {
    const { leases, lessor, lead } = createMember();
    lead();
    lessor.grant(7n, 60);
    lessor.attach(7n, 'key');
    assert.equal(leases.requests.renewNow(7n), 60);
    assert.ok(leases.requests.canAnswerNow);
    assert.deepEqual(leases.requests.timeToLiveNow(7n, true), {
      id: 7n,
      ttlSeconds: 60,
      grantedTtlSeconds: 60,
      keys: [Buffer.from('key')],
    });
    assert.equal(leases.requests.timeToLiveNow(8n, true), undefined);
  });

  it('wait for what is committed before they call a lease unknown', async () => {
    const { leases, lessor, lead, state } = createMember();
    lead();
    state.committedIndex = 6;
    assert.equal(leases.requests.renewNow(7n), undefined);
    assert.equal(leases.requests.canAnswerNow, false);
    const renewal = watch(leases.requests.renew(7n));
    const time = watch(leases.requests.timeToLive(7n, false).then((lease) => lease?.ttlSeconds));
    await settle();
    assert.deepEqual([renewal.outcome, time.outcome], ['pending', 'pending']);
    lessor.grant(7n, 60);
    state.appliedIndex = 6;
    leases.applied();
    await settle();
    assert.deepEqual([renewal.outcome, time.outcome], ['60', '60']);
  });

  for (const ending of ['an entry', 'a read']) {
    it(`list no keys of an entry that is under way when ${ending} ends their waiting`, async () => {
      const [leader, follower] = [createMember(), createMember()];
      const { lessor, state, leases } = leader;
      leader.lead();
      connect(follower, leader);
      lessor.grant(7n, 60);
      for (const key of ['a', 'b', 'c']) lessor.attach(7n, key);
      state.committedIndex = 6;
      if (ending === 'a read') state.announced = 2;
      const lists = [leader, follower].map(({ leases: { requests } }) =>
        requests.timeToLive(7n, true).then((lease) => lease?.keys.join()),
      );
      await settle();
      state.appliedIndex = 6;
      leases.applied();
      state.isEntryOpen = true;
      lessor.detach(7n, 'a');
      for (const reader of state.readers) reader(null);
      // As when a write to the WAL ends.
      leases.applied();
      await settle();
      lessor.detach(7n, 'b');
      Object.assign(state, { isEntryOpen: false, appliedIndex: 7 });
      leases.applied();
      const keys = ending === 'a read' ? 'c' : 'a,b,c';
      assert.deepEqual(await Promise.all(lists), [keys, keys]);
    });
  }

  it('without keys do not wait for the end of a later entry', async () => {
    const { leases, lead, state } = createMember();
    lead();
    state.announced = 1;
    const time = leases.requests.timeToLive(7n, false);
    state.isEntryOpen = true;
    for (const reader of state.readers) reader(null);
    assert.equal(await time, undefined);
  });

  it('give up that waiting after a second', async () => {
    const { clock, leases, lead, state } = createMember();
    lead();
    state.committedIndex = 6;
    const renewal = watch(leases.requests.renew(7n));
    await settle();
    clock.advance(1000);
    await settle();
    const reason = 'etcdserver: request timed out, waiting for the applied index took too long';
    assert.equal(renewal.outcome, reason);
  });

  it('do not save a lease that is past its time', async () => {
    const { clock, leases, lessor, lead, state } = createMember();
    lead();
    lessor.grant(7n, 2);
    clock.advance(2500);
    assert.deepEqual(
      state.proposed.map(({ kind }) => kind),
      [RequestKind.leaseRevoke],
    );
    assert.equal(leases.requests.renewNow(7n), undefined);
    const renewal = watch(leases.requests.renew(7n));
    await settle();
    assert.equal(renewal.outcome, 'pending');
    lessor.revoke(7n);
    await settle();
    assert.equal(renewal.outcome, '0');
  });

  it('stop waiting for a revocation when the caller is gone, and when the member stops', async () => {
    const { clock, leases, lessor, lead } = createMember();
    lead();
    lessor.grant(7n, 2);
    clock.advance(2500);
    const caller = new Caller();
    const left = watch(leases.requests.renew(7n, caller));
    const waiting = watch(leases.requests.renew(7n));
    await settle();
    caller.leave();
    clock.advance(1000);
    await settle();
    assert.deepEqual([left.outcome, waiting.outcome], ['etcdserver: request canceled', 'pending']);
    clock.scope.close();
    await settle();
    clock.advance(50);
    await settle();
    assert.equal(waiting.outcome, 'etcdserver: server stopped');
    assert.equal(clock.timerCount, 0);
  });

  it('find a lease ended in time although nobody reads and elections are quick', async () => {
    const { clock, lessor, lead, state } = createMember({ electionTimeoutMs: 300 });
    state.isRead = false;
    lead();
    lessor.grant(7n, 2);
    clock.advance(2500);
    await settle();
    assert.deepEqual(
      state.proposed.map(({ kind }) => kind),
      [RequestKind.leaseRevoke],
    );
  });

  it('go to the next leader if this one goes before the lease', async () => {
    const [old, next] = [createMember(), createMember()];
    old.lead();
    for (const { lessor } of [old, next]) lessor.grant(7n, 2);
    old.clock.advance(2500);
    const renewal = watch(old.leases.requests.renew(7n));
    await settle();
    next.lead();
    old.state.isLeader = false;
    old.lessor.demote();
    connect(old, next);
    for (let round = 0; round < 2; round++) {
      old.clock.advance(50);
      await settle();
    }
    assert.equal(renewal.outcome, '2');
  });

  it('are renewed only while the others have said lately that it still leads', async () => {
    const { leases, lessor, lead, state, clock } = createMember();
    lead();
    lessor.grant(7n, 60);
    assert.equal(await leases.requests.renew(7n), 60);
    clock.advance(900);
    assert.equal(leases.requests.renewNow(7n), 60);
    state.readError = new EtcdError('Timeout');
    clock.advance(900);
    assert.equal(leases.requests.renewNow(7n), 60);
    clock.advance(100);
    assert.equal(leases.requests.renewNow(7n), undefined);
    const renewal = watch(leases.requests.renew(7n));
    await settle();
    assert.equal(renewal.outcome, 'not a primary lessor');
  });

  it('call a lease unknown only when the others say that it leads still', async () => {
    const { clock, leases, lead, state } = createMember();
    lead();
    assert.equal(leases.requests.renewNow(8n), undefined);
    assert.equal(await leases.requests.renew(8n), 0);
    state.readError = new EtcdError('Timeout');
    // It was certain a moment ago; the next leader may have granted this one since.
    const renewal = watch(leases.requests.renew(9n));
    await settle();
    assert.equal(renewal.outcome, 'pending');
    clock.scope.close();
  });

  it('that have waited are granted only if it leads still', async () => {
    const { clock, leases, lessor, lead, state } = createMember();
    lessor.grant(7n, 60);
    const renewal = watch(leases.requests.renew(7n));
    await settle();
    lead();
    state.readError = new EtcdError('Timeout');
    clock.advance(50);
    await settle();
    assert.equal(renewal.outcome, 'pending');
    state.readError = null;
    clock.advance(50);
    await settle();
    assert.equal(renewal.outcome, '60');
  });

  it('wait until a new leader has taken over; times left say that the leader changed', async () => {
    const { clock, leases, lessor, state, lead } = createMember();
    lessor.grant(7n, 60);
    state.isLeader = true;
    assert.equal(leases.requests.renewNow(7n), undefined);
    assert.throws(() => leases.requests.timeToLiveNow(7n, false), {
      message: 'etcdserver: leader changed',
    });
    const renewal = watch(leases.requests.renew(7n));
    await settle();
    assert.equal(renewal.outcome, 'pending');
    lead();
    clock.advance(50);
    await settle();
    assert.equal(renewal.outcome, '60');
  });
});

describe('A leader that was held up', () => {
  it('asks the others whether it still leads before it ends leases', async () => {
    const { clock, lessor, lead, state } = createMember();
    lead();
    lessor.grant(7n, 2);
    state.readError = new EtcdError('Timeout');
    clock.holdUp(5000);
    clock.advance(2000);
    await settle();
    assert.deepEqual(state.proposed, []);
    state.readError = null;
    clock.advance(500);
    await settle();
    clock.advance(500);
    assert.deepEqual(
      state.proposed.map(({ kind }) => kind),
      [RequestKind.leaseRevoke],
    );
  });

  it('asks once more if it was held up again before they answered', async () => {
    const clock = new ManualClock();
    const questions: { askedAtMs: number; callback: (error: Error | null) => void }[] = [];
    const reads = {
      confirmedAtMs: Number.NEGATIVE_INFINITY,
      confirm: (callback: (error: Error | null) => void) =>
        void questions.push({ askedAtMs: clock.nowMs(), callback }),
    };
    const answer = (question: number): void => {
      reads.confirmedAtMs = questions[question]?.askedAtMs ?? 0;
      questions[question]?.callback(null);
    };
    const leadership = new LeadershipCheck(
      { electionTimeoutMs: 1000 },
      { clock, node: { isLeader: true }, reads },
    );
    assert.equal(leadership.isConfirmed, false);
    const confirmed = watch(leadership.confirm());
    clock.holdUp(1000);
    answer(0);
    await settle();
    assert.deepEqual([confirmed.outcome, questions.length], ['pending', 2]);
    answer(1);
    await settle();
    assert.equal(confirmed.outcome, 'true');
    assert.ok(leadership.isConfirmed);
  });

  it('asks them before it tells the log what is left of leases', async () => {
    const { clock, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    lessor.grant(7n, 900);
    state.readError = new EtcdError('Timeout');
    clock.holdUp(301_000);
    clock.advance(2000);
    await settle();
    assert.deepEqual(checkpointsOf(state.proposed), []);
    state.readError = null;
    clock.advance(500);
    await settle();
    clock.advance(500);
    assert.deepEqual(checkpointsOf(state.proposed), [[7n, 597]]);
  });
});

describe('Lease requests on a follower', () => {
  it('are answered by the leader', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    leader.lessor.grant(-7n, 60);
    leader.lessor.attach(-7n, 'key');
    leader.clock.advance(10_000);
    const { requests } = follower.leases;
    assert.equal(requests.renewNow(-7n), undefined);
    assert.equal(requests.canAnswerNow, false);
    assert.equal((await requests.timeToLive(-7n, false))?.ttlSeconds, 50);
    assert.equal(await requests.renew(-7n), 60);
    assert.deepEqual(await requests.timeToLive(-7n, true), {
      id: -7n,
      ttlSeconds: 60,
      grantedTtlSeconds: 60,
      keys: [Buffer.from('key')],
    });
    assert.equal(await requests.renew(8n), 0);
    assert.equal(await requests.timeToLive(8n, false), undefined);
  });

  it('for an expired lease ask the leader again only when it is revoked', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    for (const { lessor } of [leader, follower]) lessor.grant(7n, 2);
    leader.clock.advance(2500);
    const renewal = watch(follower.leases.requests.renew(7n));
    for (let passedMs = 0; passedMs < 3000; passedMs += 50) {
      await settle();
      follower.clock.advance(50);
    }
    assert.equal(renewal.outcome, 'pending');
    assert.ok(follower.state.sent.length <= 3);
    for (const { lessor } of [leader, follower]) lessor.revoke(7n);
    await settle();
    follower.clock.advance(50);
    await settle();
    assert.equal(renewal.outcome, '0');
  });

  it('for an expired lease do not wait for a revocation that this member applies late', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    for (const { lessor } of [leader, follower]) lessor.grant(7n, 2);
    leader.clock.advance(2500);
    const renewal = watch(follower.leases.requests.renew(7n));
    await settle();
    leader.lessor.revoke(7n);
    for (let passedMs = 0; passedMs < 2500; passedMs += 50) {
      await settle();
      follower.clock.advance(50);
    }
    assert.equal(renewal.outcome, '0');
  });

  it('go to the new leader at once if the old one called the lease expired too late', async () => {
    const { clock, leases, lessor, state } = createMember();
    lessor.grant(7n, 60);
    state.leaderUrls = [URL];
    state.answer = async () => {
      if (state.leader === 2n) return { status: 200, body: encodeBatch([60n]) };
      state.leader = 2n;
      lessor.demote();
      leases.leaderChanged();
      return { status: 200, body: encodeBatch([EXPIRED]) };
    };
    const renewal = watch(leases.requests.renew(7n));
    await settle();
    clock.advance(50);
    await settle();
    assert.equal(renewal.outcome, '60');
  });

  it('for an expired lease that nobody revokes fail after the time that requests have', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    for (const { lessor } of [leader, follower]) lessor.grant(7n, 2);
    leader.clock.advance(2500);
    const renewal = watch(follower.leases.requests.renew(7n));
    for (let passedMs = 0; passedMs < 8000; passedMs += 50) {
      await settle();
      follower.clock.advance(50);
    }
    assert.equal(renewal.outcome, 'etcdserver: request timed out');
  });

  it('are tried again, also elsewhere, until a leader answers', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lessor.grant(7n, 60);
    const renewal = watch(follower.leases.requests.renew(7n));
    const time = watch(
      follower.leases.requests.timeToLive(7n, false).then((lease) => lease?.ttlSeconds),
    );
    follower.state.leaderUrls = ['http://a', 'http://b'];
    follower.clock.advance(50);
    await settle();
    const urls = new Set(follower.state.sent.map(({ url }) => url));
    assert.deepEqual([...urls], ['http://a', 'http://b']);
    connect(follower, leader);
    follower.clock.advance(50);
    await settle();
    assert.deepEqual([renewal.outcome, time.outcome], ['pending', 'pending']);
    leader.lead();
    follower.clock.advance(50);
    await settle();
    assert.deepEqual([renewal.outcome, time.outcome], ['60', '60']);
  });

  it('fail after the time that requests have, for want of a leader or of its answer', async () => {
    for (const leaderUrls of [undefined, [URL]]) {
      const { clock, leases, state } = createMember();
      state.leaderUrls = leaderUrls;
      const outcomes = [leases.requests.renew(7n), leases.requests.timeToLive(7n, false)].map(
        watch,
      );
      for (let passedMs = 0; passedMs < 7000; passedMs += 50) {
        await settle();
        clock.advance(50);
      }
      await settle();
      const reason =
        leaderUrls === undefined ? 'etcdserver: no leader' : 'etcdserver: request timed out';
      assert.deepEqual(
        outcomes.map(({ outcome }) => outcome),
        [reason, reason],
      );
    }
  });

  it('end when nobody waits any more, and when the member stops', async () => {
    const { clock, leases } = createMember();
    const caller = new Caller();
    const left = watch(leases.requests.renew(7n, caller));
    const waiting = watch(leases.requests.renew(7n));
    await settle();
    caller.leave();
    clock.advance(50);
    await settle();
    assert.deepEqual([left.outcome, waiting.outcome], ['etcdserver: request canceled', 'pending']);
    clock.scope.close();
    clock.advance(50);
    await settle();
    assert.equal(waiting.outcome, 'etcdserver: server stopped');
  });

  it('go to the new leader, also those that waited behind others at the old one', async (t) => {
    t.after(useLimits({ 'request-window.FIRST_SIZE': 16 }));
    const { clock, leases, state } = createMember();
    state.leaderUrls = ['http://old'];
    const hanging: ((error: Error) => void)[] = [];
    state.answer = etcdThat(async () => {
      const { url } = state.sent.at(-1) ?? assert.fail();
      if (url === 'http://old') await new Promise((_, reject) => hanging.push(reject));
      return 60;
    });
    const renewals = idsUpTo(200).map((id) => leases.requests.renew(id));
    await settle();
    state.leaderUrls = ['http://new'];
    for (const fail of hanging) fail(new Error('deadline exceeded'));
    await settle();
    clock.advance(50);
    while (state.underWay > 0) {
      await settle();
      clock.runImmediates();
    }
    assert.deepEqual(new Set(await Promise.all(renewals)), new Set([60]));
    assert.equal(hanging.length, 16);
  });

  it('keep to a few connections, however many they are', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const deliver = holdResponses(follower);
    const ids = idsUpTo(1000);
    const renewals = ids.map((id) => {
      leader.lessor.grant(id, Number(id) + 1);
      follower.clock.advance(0.1);
      return follower.leases.requests.renew(id);
    });
    while (follower.state.underWay > 0) await deliver();
    assert.deepEqual(
      await Promise.all(renewals),
      ids.map((id) => Number(id) + 1),
    );
    assert.ok(follower.state.mostUnderWay <= 16, `${follower.state.mostUnderWay} at a time`);
  });

  it('keep to fifty connections in a burst', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const deliver = holdResponses(follower);
    const renewals = idsUpTo(12_000).map((id) => {
      leader.lessor.grant(id, 60);
      return follower.leases.requests.renew(id);
    });
    await deliverAll(follower, deliver);
    assert.deepEqual(new Set(await Promise.all(renewals)), new Set([60]));
    assert.ok(follower.state.mostUnderWay <= 50, `${follower.state.mostUnderWay} at a time`);
  });

  it('share an answer with their repeats, but not one that the leader gave before they came', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const deliver = holdResponses(follower);
    const lease = leader.lessor.grant(7n, 60);
    const first = watch(follower.leases.requests.renew(7n));
    await settle();
    leader.clock.advance(1000);
    const repeats = Array.from({ length: 50 }, () => watch(follower.leases.requests.renew(7n)));
    const outcomes = () => [first.outcome, ...new Set(repeats.map(({ outcome }) => outcome))];
    await deliver();
    assert.deepEqual(outcomes(), ['60', 'pending']);
    await deliver();
    assert.deepEqual(outcomes(), ['60', '60']);
    assert.equal(leader.lessor.remainingMs(lease), 60_000);
    assert.equal(leader.lessor.counts.renewed, 2);
  });

  it('are not held up by a lease that must wait at the leader', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    for (const id of idsUpTo(4)) leader.lessor.grant(id, id === 3n ? 2 : 900);
    leader.lessor.checkpoint(2n, 10);
    leader.state.unapplied = [];
    leader.clock.advance(2500);
    const renewals = idsUpTo(4).map((id) => watch(follower.leases.requests.renew(id)));
    const outcomes = () => renewals.map(({ outcome }) => outcome);
    await settle();
    assert.deepEqual(outcomes(), ['900', 'pending', 'pending', '900']);
    for (const apply of leader.state.unapplied) apply();
    await settle();
    assert.deepEqual(outcomes(), ['900', '900', 'pending', '900']);
  });

  it('are not held up by more leases than the window has, which an etcd keeps waiting', async (t) => {
    t.after(useLimits({ 'request-window.MAX_CONNECTIONS': 4096 }));
    const { clock, leases, state } = createMember();
    state.leaderUrls = [URL];
    state.answer = etcdThat((id) =>
      id % 300n === 1n ? Promise.resolve(60) : new Promise(() => {}),
    );
    const renewals = idsUpTo(301).map((id) => watch(leases.requests.renew(id)));
    for (let passedMs = 0; passedMs <= 700; passedMs += 50) {
      await settle();
      clock.advance(50);
    }
    assert.equal(renewals.at(-1)?.outcome, '60');
  });

  it('go to an etcd a few in each turn, however many responses come together', async (t) => {
    t.after(useLimits({ 'request-window.MAX_PER_TURN': 32 }));
    const follower = createMember();
    const { clock, leases, state } = follower;
    state.leaderUrls = [URL];
    state.answer = etcdThat(async () => 60);
    await leases.requests.renew(1n);
    const deliver = holdResponses(follower);
    const renewals = idsUpTo(1000).map((id) => leases.requests.renew(id));
    while (state.underWay > 0) {
      const sentBefore = state.sent.length;
      await deliver();
      const sent = state.sent.length - sentBefore;
      assert.ok(sent <= 32, `${sent} in one turn`);
      clock.runImmediates();
    }
    assert.deepEqual(new Set(await Promise.all(renewals)), new Set([60]));
    assert.ok(state.mostUnderWay >= 128, `only ${state.mostUnderWay} at a time`);
  });

  it('of one stream take turns with those of others', async (t) => {
    t.after(useLimits({ 'request-window.MAX_CONNECTIONS': 16 }));
    const follower = createMember();
    const { leases, state } = follower;
    state.leaderUrls = [URL];
    state.answer = etcdThat(async () => 60);
    await leases.requests.renew(1n);
    const deliver = holdResponses(follower);
    const [busy, other] = [new Caller(), new Caller()];
    for (const id of idsUpTo(1000)) watch(leases.requests.renew(id, busy));
    const renewal = watch(leases.requests.renew(5000n, other));
    await deliver();
    await deliver();
    assert.equal(renewal.outcome, '60');
  });

  it('of one stream take turns with those of others in batches, too', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const deliver = holdResponses(follower);
    const [busy, other] = [new Caller(), new Caller()];
    for (const id of idsUpTo(20_000)) {
      leader.lessor.grant(id, 60);
      watch(follower.leases.requests.renew(id, busy));
    }
    // The busy stream asks for this lease, too, at the end of its queue.
    const renewal = watch(follower.leases.requests.renew(20_000n, other));
    await deliver();
    await deliver();
    assert.equal(renewal.outcome, '60');
  });

  it('go in a few batches in each turn, however many wait', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const deliver = holdResponses(follower);
    for (const id of idsUpTo(5000)) {
      leader.lessor.grant(id, 60);
      watch(follower.leases.requests.renew(id));
    }
    await deliver();
    // The first renewal has gone at once, in a batch of its own.
    assert.equal(follower.state.sent.length, 1 + 10);
  });

  it('for leases that are gone go only a few in each turn', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    for (const id of idsUpTo(100)) watch(follower.leases.requests.renew(id));
    await settle();
    assert.equal(follower.state.sent.filter(({ path }) => path === '/leases').length, 16);
  });

  it('cost nothing while they wait, for a leader or for a revocation', async () => {
    let looks = 0;
    class CountingCaller extends Caller {
      override get isGone(): boolean {
        looks++;
        return super.isGone;
      }
    }
    const [leader, follower, leaderless] = [createMember(), createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const caller = new CountingCaller();
    for (const id of idsUpTo(100)) for (const { lessor } of [leader, follower]) lessor.grant(id, 2);
    leader.clock.advance(2500);
    const members = [leader, follower, leaderless];
    for (const { leases } of members) {
      for (const id of idsUpTo(100)) watch(leases.requests.renew(id, caller));
    }
    await settle();
    looks = 0;
    for (const { clock } of members) clock.advance(5000);
    assert.equal(looks, 0);
  });

  it('of a stream that has ended are not sent, and leave no timer', async () => {
    const { clock, leases, state } = createMember();
    const { timerCount } = clock;
    const caller = new Caller();
    for (const id of idsUpTo(100)) watch(leases.requests.renew(id, caller));
    caller.leave();
    state.leaderUrls = [URL];
    clock.advance(50);
    assert.deepEqual([state.sent.length, clock.timerCount], [0, timerCount]);
  });

  it('are refused only to the connection that floods the queue with TimeToLive', async () => {
    const { leases } = createMember();
    const [busy, other] = [new Caller(), new Caller()];
    const askAll = (caller: Caller, count: number) =>
      idsUpTo(count).map((id) => watch(leases.requests.timeToLive(id, false, caller)));
    const flood = askAll(busy, Math.ceil(MAX_QUEUED / 2) + 1);
    const others = [...askAll(other, 1), watch(leases.requests.renew(7n, other))];
    await settle();
    assert.equal(flood.at(-1)?.outcome, 'etcdserver: too many requests');
    assert.deepEqual(
      others.map(({ outcome }) => outcome),
      ['pending', 'pending'],
    );
  });

  it('learn that a lease does not exist while its repeats keep coming', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    connect(follower, leader);
    const deliver = holdResponses(follower);
    const first = watch(follower.leases.requests.renew(7n));
    const repeat = watch(follower.leases.requests.renew(7n));
    for (let roundTrip = 0; roundTrip < 2; roundTrip++) await deliver();
    assert.deepEqual([first.outcome, repeat.outcome], ['0', '0']);
    assert.deepEqual(
      follower.state.sent.map(({ path }) => path),
      [BATCH_PATH, '/leases'],
    );
  });

  it('cost a leader that refuses connections a few attempts, however many they are', async () => {
    const { clock, leases, state } = createMember();
    state.leaderUrls = [URL];
    for (let passedMs = 0; passedMs < 500; passedMs += 50) {
      for (const id of idsUpTo(1000)) watch(leases.requests.renew(id));
      await settle();
      clock.advance(50);
    }
    assert.ok(state.sent.length > 0 && state.sent.length <= 40, `${state.sent.length} attempts`);
  });

  it('have their own time limit, although they repeat an older one', async () => {
    const { clock, leases } = createMember();
    const first = watch(leases.requests.renew(7n));
    clock.advance(6000);
    const repeat = watch(leases.requests.renew(7n));
    clock.advance(1000);
    await settle();
    assert.deepEqual([first.outcome, repeat.outcome], ['etcdserver: no leader', 'pending']);
  });

  it('go in batches again if the refusal of one was a failure of the leader', async () => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    leader.lessor.grant(7n, 60);
    follower.state.leaderUrls = [URL];
    follower.state.answer = async () => ({ status: 502, body: Buffer.from('Bad Gateway') });
    const renewal = follower.leases.requests.renew(7n);
    await settle();
    connect(follower, leader);
    follower.clock.advance(50);
    assert.equal(await renewal, 60);
    assert.deepEqual(
      follower.state.sent.map(({ path }) => path),
      [BATCH_PATH, '/leases', BATCH_PATH],
    );
  });
});

describe('Lease requests between members', () => {
  it('are refused by who does not decide', async () => {
    const { leases, lessor } = createMember();
    lessor.grant(7n, 60);
    const { peerAnswers } = leases;
    const keepAlive = LeaseKeepAliveRequest.encode({ id: 7n });
    const timeToLive = LeaseInternalRequest.encode({
      leaseTimeToLiveRequest: { id: 7n, keys: false },
    });
    const text = 'not a primary lessor';
    assert.deepEqual(await peerAnswers.keepAlive(keepAlive), { status: 400, text });
    assert.deepEqual(await peerAnswers.timeToLive(timeToLive), { status: 500, text });
    const unreadable = { status: 400, text: 'error unmarshalling request' };
    assert.deepEqual(await peerAnswers.keepAlive(Buffer.from('ffff', 'hex')), unreadable);
    assert.deepEqual(await peerAnswers.timeToLive(Buffer.alloc(0)), unreadable);
  });

  it('in a batch get a TTL or a reason each', async () => {
    const { clock, leases, lessor, lead } = createMember();
    const renewAll = async (body: Buffer) => {
      const answer = await leases.peerAnswers.keepAllAlive(body);
      return 'body' in answer ? decodeBatch(answer.body) : answer.status;
    };
    lessor.grant(-7n, 60);
    lessor.grant(8n, 2);
    assert.deepEqual(await renewAll(encodeBatch([-7n])), [NOT_PRIMARY]);
    lead();
    clock.advance(2500);
    assert.deepEqual(await renewAll(encodeBatch([-7n, 8n, 9n])), [60n, EXPIRED, MUST_WAIT]);
    assert.equal(await renewAll(Buffer.alloc(9)), 400);
  });

  it('are answered while applying lags if the lease is known', async () => {
    const { clock, leases, lessor, lead, state } = createMember();
    lead();
    lessor.grant(7n, 60);
    state.committedIndex = 6;
    const renew = (id: bigint) =>
      leases.peerAnswers.keepAlive(LeaseKeepAliveRequest.encode({ id }));
    assert.equal((await renew(7n)).status, 200);
    const unknown = watch(renew(8n).then(({ status }) => status));
    await settle();
    clock.advance(1000);
    await settle();
    assert.equal(unknown.outcome, '408');
  });

  it('do not wait for a lease that has expired to be revoked', async () => {
    const { clock, leases, lessor, lead } = createMember();
    lead();
    lessor.grant(7n, 10);
    clock.advance(11_000);
    const { status } = await leases.peerAnswers.keepAlive(LeaseKeepAliveRequest.encode({ id: 7n }));
    assert.equal(status, 409);
  });

  it('go over the peer port, on connections that are used again', async (t) => {
    const [leader, follower] = [createMember(), createMember()];
    leader.lead();
    leader.lessor.grant(7n, 60);
    for (let key = 0; key < 100_000; key++) leader.lessor.attach(7n, `${'k'.repeat(50)}${key}`);
    const source = { clusterId: 1n, cluster: { members: () => [], version: '3.7.0' } };
    const handler = createPeerHandler(
      {
        ...source,
        cluster: { ...source.cluster, storageVersion: '3.7.0' },
        versionForPeers: '3.7.1',
      },
      {
        raft: () => false,
        linkTested: () => true,
        freeSpace: () => assert.fail(),
        donor: { offer: () => assert.fail(), piece: () => assert.fail() },
        standing: () => assert.fail(),
        checkState: () => assert.fail(),
        promote: () => Promise.reject(new Error('unused')),
        hashKv: () => Promise.reject(new Error('unused')),
        facts: () => FACTS,
        replace: () => Promise.reject(new Error('unused')),
        resize: () => Promise.reject(new Error('unused')),
        isDowngradeEnabled: async () => false,
        leases: leader.leases.peerAnswers,
      },
    );
    const server = createServer(handler);
    let connections = 0;
    server.on('connection', () => connections++);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const connector = new NodePeerConnector();
    const queries = new ClusterQueries(
      { timeoutMs: 5000 },
      { clock: systemClock, network: new HttpPeerNetwork(connector) },
    );
    t.after(() => {
      queries.close();
      connector.close();
      server.close();
    });
    const { port } = server.address() as AddressInfo;
    follower.state.leaderUrls = [`http://127.0.0.1:${port}`];
    follower.state.answer = (path, body) => {
      const request = follower.state.sent.at(-1);
      assert.ok(request !== undefined);
      return queries.exchange(request.url, { ...request, path, body });
    };
    for (let round = 0; round < 5; round++) {
      const many = Array.from({ length: 40 }, () => follower.leases.requests.renew(7n));
      assert.deepEqual(await Promise.all(many), new Array(40).fill(60));
    }
    const lease = await follower.leases.requests.timeToLive(7n, true);
    assert.equal(lease?.keys.length, 100_000);
    assert.ok(connections <= 16, `${connections} connections`);
  });
});

describe('Lease checkpoints', () => {
  it('tell the log every five minutes what is left of long leases', () => {
    const { clock, lessor, lead, state } = createMember({ checkpoints: true });
    lessor.grant(1n, 900);
    lead();
    lessor.grant(2n, 300);
    lessor.grant(3n, 1000);
    clock.advance(299_000);
    assert.deepEqual(checkpointsOf(state.proposed), []);
    clock.advance(1500);
    assert.deepEqual(checkpointsOf(state.proposed), [
      [1n, 600],
      [3n, 700],
    ]);
    clock.advance(300_000);
    assert.deepEqual(checkpointsOf(state.proposed).slice(2), [
      [1n, 300],
      [3n, 400],
    ]);
  });

  it('do not shorten a lease that was renewed meanwhile', () => {
    const { lessor, lead } = createMember({ checkpoints: true });
    lead();
    const lease = lessor.grant(1n, 900);
    lessor.checkpoint(1n, 10);
    assert.equal(lessor.remainingSeconds(lease), 900);
  });

  it('are taken back if the lease was renewed while they were on their way', () => {
    const { clock, leases, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    lessor.grant(1n, 900);
    clock.advance(299_900);
    assert.equal(leases.requests.renewNow(1n), 900);
    lessor.checkpoint(1n, 600);
    clock.advance(1000);
    assert.deepEqual(checkpointsOf(state.proposed), [[1n, 0]]);
  });

  it('on their way are cleared by a renewal, too: the next leader may find them in the log', async () => {
    const { clock, leases, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    lessor.grant(1n, 900);
    state.isLogSlow = true;
    clock.advance(300_500);
    assert.equal(leases.requests.renewNow(1n), undefined);
    assert.equal(await leases.requests.renew(1n), 900);
    assert.deepEqual(checkpointsOf(state.proposed), [[1n, 0]]);
    assert.equal(leases.requests.renewNow(1n), 900);
  });

  it('do not follow the entry by which a renewal clears them', async () => {
    const { clock, leases, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    const lease = lessor.grant(1n, 900);
    clock.advance(599_900);
    state.unapplied = [];
    const renewal = leases.requests.renew(1n);
    await settle();
    clock.advance(1000);
    state.unapplied.shift()?.();
    assert.equal(await renewal, 900);
    for (const apply of state.unapplied) apply();
    assert.equal(lease.remainingTtlSeconds, 0);
  });

  it('on their way are not forgotten when an earlier clearing entry is applied', () => {
    const { clock, leases, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    lessor.grant(1n, 900);
    state.isLogSlow = true;
    clock.advance(300_500);
    lessor.checkpoint(1n, 0);
    assert.equal(leases.requests.renewNow(1n), undefined);
  });

  it('are cleared by a renewal, before it is answered', async () => {
    const { leases, lessor, lead, state } = createMember();
    lead();
    lessor.grant(1n, 900);
    lessor.checkpoint(1n, 10);
    assert.equal(leases.requests.renewNow(1n), undefined);
    assert.equal(await leases.requests.renew(1n), 900);
    assert.deepEqual(checkpointsOf(state.proposed), [[1n, 0]]);
    assert.equal(leases.requests.renewNow(1n), 900);
  });

  it('are cleared by one entry, however many renewals wait for that', async () => {
    const { leases, lessor, lead, state } = createMember();
    lead();
    lessor.grant(1n, 900);
    lessor.checkpoint(1n, 10);
    state.unapplied = [];
    const renewals = Array.from({ length: 50 }, () => leases.requests.renew(1n));
    await settle();
    for (const apply of state.unapplied) apply();
    assert.deepEqual(await Promise.all(renewals), new Array(50).fill(900));
    assert.deepEqual(checkpointsOf(state.proposed), [[1n, 0]]);
  });

  it('are not planned for leases that are revoked', () => {
    const { clock, lessor, lead } = createMember();
    let timesDue = 0;
    const leadership = { ifConfirmed: () => void timesDue++ };
    const requests = { checkpointLeases() {} };
    const revocations = { mayBeReplaced: () => false };
    new LeaseCheckpoints({ clock, lessor, leadership, revocations, requests }).start();
    lead();
    for (const id of [1n, 2n, 3n]) lessor.grant(id, 900);
    for (const id of [1n, 3n]) lessor.revoke(id);
    clock.advance(300_000);
    assert.equal(timesDue, 1);
    lessor.revoke(2n);
    clock.advance(300_000);
    assert.equal(timesDue, 1);
  });

  it('end when another member leads', () => {
    const { clock, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    lessor.grant(1n, 900);
    lessor.demote();
    clock.advance(400_000);
    assert.deepEqual(state.proposed, []);
  });
});

describe('A lease whose id is revoked and granted again in entries that are not applied yet', () => {
  const entry = (kind: RequestKind, body: Buffer): Buffer =>
    encodeInternalRequest(kind, body, 1, 1, NOBODY);
  const REPLACEMENT = [
    entry(RequestKind.leaseRevoke, LeaseRevokeRequest.encode({ id: 1n })),
    entry(RequestKind.leaseGrant, LeaseGrantRequest.encode({ id: 1n, ttl: 900 })),
  ];

  it('does not expire: that would end the new lease', () => {
    const { clock, lessor, lead, state } = createMember();
    lead();
    lessor.grant(1n, 2);
    state.logged = REPLACEMENT;
    clock.advance(10_000);
    assert.deepEqual(state.proposed, []);
  });

  it('gets no checkpoint: that would shorten the new lease', () => {
    const { clock, lessor, lead, state } = createMember({ checkpoints: true });
    lead();
    lessor.grant(1n, 900);
    state.logged = REPLACEMENT;
    clock.advance(301_000);
    assert.deepEqual(state.proposed, []);
  });

  it('expires in a later term of an idle cluster, if another leader has dropped them', () => {
    const { clock, lessor, lead, state } = createMember();
    lead();
    lessor.grant(1n, 2);
    state.logged = REPLACEMENT;
    clock.advance(3000);
    lessor.demote();
    state.logged = [];
    state.term += 2;
    lead();
    clock.advance(4000);
    assert.deepEqual(
      state.proposed.map(({ kind }) => kind),
      [RequestKind.leaseRevoke],
    );
  });

  it('expires if they are refused, though more of them follow', () => {
    const { clock, lessor, lead, state } = createMember();
    lead();
    lessor.grant(1n, 2);
    state.logged = REPLACEMENT;
    clock.advance(3000);
    state.appliedIndex += REPLACEMENT.length;
    clock.advance(3000);
    assert.deepEqual(
      state.proposed.map(({ kind }) => kind),
      [RequestKind.leaseRevoke],
    );
  });
});

function checkpointsOf(
  proposed: readonly { kind: RequestKind; body: Uint8Array }[],
): [bigint, number][] {
  return proposed
    .filter(({ kind }) => kind === RequestKind.leaseCheckpoint)
    .flatMap(({ body }) => LeaseCheckpointRequest.decode(body).checkpoints)
    .map(({ id, remainingTtl }) => [id, remainingTtl]);
}
