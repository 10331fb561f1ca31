import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EtcdError } from '../../../src/base/errors.js';
import { LeaseRevokeRequest, PutRequest } from '../../../src/proto/generated/etcdserverpb.js';
import { decodeInternalRequest, NOBODY, RequestKind } from '../../../src/proto/internal-request.js';
import { ProposalDroppedError } from '../../../src/raft/index.js';
import {
  BATCHES_IN_FLIGHT,
  MAX_COLLECTING_MS,
  type PendingRequest,
  type ProposalOptions,
  Proposals,
} from '../../../src/server/replication/proposals.js';
import { RequestIds } from '../../../src/server/replication/request-id.js';
import { ManualClock } from '../../support/manual-clock.js';

function createProposals(
  options: {
    propose?: () => void;
    unapplied?: number;
    prefersLeaseEnds?: boolean;
    limits?: Partial<ProposalOptions>;
    isAppendInFlight?: () => boolean;
  } = {},
) {
  const clock = new ManualClock();
  const batches: Uint8Array[][] = [];
  const raft = { term: 1, isStamped: true };
  const proposals = new Proposals(
    {
      maxRequestBytes: 1000,
      timeoutMs: 7000,
      maxWaiting: 3,
      maxWaitingBytes: 500,
      ...options.limits,
      prefersLeaseEnds: options.prefersLeaseEnds ?? false,
    },
    {
      ids: new RequestIds(0xabcdn, clock.unixMs()),
      scope: clock.scope,
      admission: {
        submit(batch) {
          batches.push([...batch]);
          options.propose?.();
          return true;
        },
      },
      driver: {
        committedIndex: options.unapplied ?? 0,
        isLeader: true,
        get term() {
          return raft.term;
        },
        get isAppendInFlight() {
          return options.isAppendInFlight?.() ?? false;
        },
      },
      node: {
        get proposalTerm() {
          return raft.isStamped ? raft.term : 0;
        },
      },
      backend: { consistentIndex: 0 },
      timeouts: { error: () => new EtcdError('Timeout') },
    },
  );
  const results: string[] = [];
  const submit = (name: string, valueSize = 1, call = {}): void => {
    const body = PutRequest.encode({ key: Buffer.from(name), value: Buffer.alloc(valueSize) });
    proposals.submit(
      RequestKind.put,
      body,
      NOBODY,
      (error, result) => {
        results.push(`${name}: ${error === null ? `revision ${result?.revision}` : error.message}`);
      },
      call,
    );
  };
  const pendingOf = (batch: number): (PendingRequest | undefined)[] =>
    (batches[batch] ?? []).map((entry) =>
      proposals.pendingOf(decodeInternalRequest(entry).idSuffix, entry),
    );
  const applied = (pending: PendingRequest | undefined, revision: number): void => {
    assert.ok(pending !== undefined);
    proposals.applied(pending, null, { kind: 'plain', revision });
  };
  return { clock, raft, proposals, batches, results, submit, pendingOf, applied };
}

describe('Proposals', () => {
  it('propose what came in one turn as one batch, and answer when it is applied', () => {
    const { clock, batches, results, submit, pendingOf, applied } = createProposals();
    submit('a');
    submit('b');
    assert.equal(batches.length, 0);
    clock.runImmediates();
    assert.equal(batches.length, 1);
    const [first, second] = pendingOf(0);
    applied(second, 2);
    applied(first, 3);
    applied(first, 4);
    assert.deepEqual(results, ['b: revision 2', 'a: revision 3']);
  });

  it('let go of the bytes of a request when it is answered', () => {
    const { clock, submit, pendingOf, applied } = createProposals();
    submit('a', 100);
    clock.runImmediates();
    const [pending] = pendingOf(0);
    applied(pending, 2);
    assert.equal(pending?.entry.length, 0);
  });

  it('refuse what is too large, and more than may wait', () => {
    const { results, submit } = createProposals();
    submit('large', 1000);
    submit('a');
    submit('b');
    submit('c');
    submit('d');
    assert.deepEqual(results, [
      'large: etcdserver: request is too large',
      'd: etcdserver: too many requests',
    ]);
    // One of the largest size has its place beside others.
    const bytes = createProposals();
    for (const name of ['a', 'b', 'c']) bytes.submit(name, 900);
    assert.deepEqual(bytes.results, ['c: etcdserver: too many requests']);
  });

  it('know their own requests by all bytes: ids of two members may be the same', () => {
    const { clock, proposals, batches, submit } = createProposals();
    submit('a');
    clock.runImmediates();
    const [entry = Buffer.alloc(0)] = batches[0] ?? [];
    const { idSuffix } = decodeInternalRequest(entry);
    assert.equal(proposals.pendingOf(idSuffix, entry)?.kind, RequestKind.put);
    assert.equal(proposals.pendingOf(idSuffix, Buffer.from(entry))?.kind, RequestKind.put);
    const other = Buffer.from(entry);
    other[other.length - 1] = 0x7a;
    assert.equal(proposals.pendingOf(idSuffix, other), undefined);
  });

  it('refuse everything while applying lags far behind', () => {
    const { results, submit } = createProposals({ unapplied: 5001 });
    submit('a');
    assert.deepEqual(results, ['a: etcdserver: too many requests']);
  });

  it('let the end of a lease through all the same, if it is preferred', () => {
    const body = LeaseRevokeRequest.encode({ id: 7n });
    for (const prefersLeaseEnds of [false, true]) {
      const { proposals } = createProposals({ unapplied: 5001, prefersLeaseEnds });
      proposals.submit(RequestKind.leaseRevoke, body, NOBODY, () => {});
      assert.equal(proposals.waitingCount, prefersLeaseEnds ? 1 : 0);
    }
  });

  it('tell their clients when Raft will never take them', () => {
    const { clock, results, submit } = createProposals({
      propose: () => {
        throw new ProposalDroppedError('invalid');
      },
    });
    submit('a');
    clock.runImmediates();
    assert.deepEqual(results, ['a: etcdserver: no leader']);
  });

  it('do not send a request whose client has given up while there was no leader', () => {
    let hasLeader = false;
    const { clock, proposals, batches, submit } = createProposals({
      propose: () => {
        if (!hasLeader) throw new ProposalDroppedError('no-leader');
      },
    });
    const call = { isOver: false };
    submit('a', 1, call);
    submit('b');
    clock.runImmediates();
    [hasLeader, call.isOver] = [true, true];
    proposals.flush();
    assert.deepEqual(
      batches.map(({ length }) => length),
      [2, 1],
    );
  });

  it('that are dropped give up their share of the limits', () => {
    const { clock, proposals, results, submit } = createProposals({
      propose: () => {
        throw new ProposalDroppedError('no-leader');
      },
    });
    const call = { isOver: false };
    for (const name of ['a', 'b', 'c']) submit(name, 1, call);
    clock.runImmediates();
    call.isOver = true;
    proposals.flush();
    submit('d');
    assert.deepEqual([results.length, proposals.waitingCount], [3, 1]);
  });

  it('wait for a leader', () => {
    let hasLeader = false;
    const { clock, proposals, batches, results, submit, pendingOf, applied } = createProposals({
      propose: () => {
        if (!hasLeader) throw new ProposalDroppedError('no-leader');
      },
    });
    submit('a');
    clock.runImmediates();
    hasLeader = true;
    proposals.flush();
    for (const pending of pendingOf(batches.length - 1)) applied(pending, 2);
    assert.deepEqual(results, ['a: revision 2']);
  });

  it('give each request to Raft once, also if that leads back to them', () => {
    const { clock, proposals, batches, submit } = createProposals({
      propose: () => proposals.flush(),
    });
    submit('a');
    clock.runImmediates();
    assert.equal(batches.length, 1);
  });

  it('hold back what Raft cannot take yet, and drop what nobody waits for any more', () => {
    let isFull = true;
    const { clock, proposals, batches, results, submit, pendingOf, applied } = createProposals({
      propose: () => {
        if (isFull) throw new ProposalDroppedError('uncommitted-size-limit');
      },
    });
    submit('a');
    clock.runImmediates();
    clock.advance(5000);
    submit('b');
    clock.runImmediates();
    assert.deepEqual(results, []);
    clock.advance(2500);
    assert.deepEqual(results, ['a: etcdserver: request timed out']);
    isFull = false;
    proposals.flush();
    const last = batches.length - 1;
    assert.equal(pendingOf(last).length, 1);
    proposals.flush();
    assert.equal(batches.length - 1, last);
    applied(pendingOf(last)[0], 5);
    assert.equal(results[1], 'b: revision 5');
  });

  it('forget what only this leader can know, if Raft does not take it now', () => {
    let isTransferring = true;
    const { clock, proposals, batches } = createProposals({
      propose: () => {
        if (isTransferring) throw new ProposalDroppedError('leader-transferring');
      },
    });
    const revoke = (): void =>
      proposals.proposeAsLeader(
        RequestKind.leaseRevoke,
        [Buffer.of(8, 1), Buffer.of(8, 2)],
        NOBODY,
      );
    revoke();
    isTransferring = false;
    clock.advance(1000);
    proposals.flush();
    assert.equal(batches.length, 1);
    revoke();
    assert.equal(batches[1]?.length, 2);
  });

  it('give up after the request timeout, and end with the member', () => {
    const { clock, results, submit } = createProposals();
    submit('a');
    clock.advance(5000);
    submit('b');
    clock.advance(2500);
    assert.deepEqual(results, ['a: etcdserver: request timed out']);
    clock.scope.close();
    submit('c');
    assert.deepEqual(results.slice(1), [
      'b: etcdserver: server stopped',
      'c: etcdserver: server stopped',
    ]);
  });
});

describe('Proposals, while an append is in flight,', () => {
  /** Each of `count` requests arrives in a turn of its own. */
  function createLoaded(count: number) {
    const append = { isInFlight: true };
    const created = createProposals({
      limits: { maxWaiting: 1000, maxRequestBytes: 1 << 20, maxWaitingBytes: 1 << 30 },
      isAppendInFlight: () => append.isInFlight,
    });
    for (let number = 0; number < count; number++) {
      created.submit(`${number}`, 1);
      created.clock.runImmediates();
    }
    return { ...created, append };
  }
  const FEW = BATCHES_IN_FLIGHT.value;

  it('go at once if they are few', () => {
    assert.equal(createLoaded(FEW).batches.length, FEW);
  });

  it('go without a commit, as soon as they are their share of those that wait', () => {
    const sizes = createLoaded(26).batches.map(({ length }) => length);
    assert.deepEqual(sizes.slice(FEW), [2, 2, 2, 2, 3, 3, 4]);
  });

  it('go with its commit', () => {
    const { proposals, batches, append } = createLoaded(FEW + 1);
    assert.equal(batches.length, FEW);
    append.isInFlight = false;
    proposals.flush();
    assert.equal(batches.length, FEW + 1);
  });

  it('do not wait a round trip after a burst', () => {
    const { clock, batches } = createLoaded(FEW + 1);
    clock.advance(MAX_COLLECTING_MS.value);
    assert.equal(batches.length, FEW + 1);
  });
});

describe('when the leader is lost, Proposals', () => {
  /** The request `a` was sent in term 1, and term 2 has begun. */
  function afterElection({ isStamped = true, call = {} } = {}) {
    const parts = createProposals();
    const { clock, raft, proposals, batches, submit } = parts;
    raft.isStamped = isStamped;
    submit('a', 1, call);
    clock.runImmediates();
    raft.term = 2;
    const keyOf = (entry: Uint8Array) =>
      `${PutRequest.decode(decodeInternalRequest(entry).body).key}`;
    /** What has been proposed once an entry of this term is applied. */
    const proposedAt = (term: number): string => {
      proposals.termApplied(term);
      proposals.flush();
      return batches.flat().map(keyOf).join('');
    };
    return { ...parts, proposedAt };
  }

  it('repeat a request once for each later term that is applied without it', () => {
    const { raft, proposedAt } = afterElection();
    assert.deepEqual([1, 2, 2].map(proposedAt), ['a', 'aa', 'aa']);
    raft.term = 4;
    assert.equal(proposedAt(3), 'aaa');
    assert.equal(proposedAt(4), 'aaa');
  });

  it('keep newer requests behind it', () => {
    const { submit, proposedAt } = afterElection();
    submit('b');
    assert.deepEqual([1, 2].map(proposedAt), ['a', 'aab']);
  });

  it('do not repeat one that is applied, and whose answer takes time', () => {
    const { pendingOf, proposedAt } = afterElection();
    pendingOf(0);
    assert.equal(proposedAt(2), 'a');
  });

  it('neither repeat one without a stamp, nor wait for it', () => {
    const { submit, proposedAt } = afterElection({ isStamped: false });
    submit('b');
    assert.deepEqual([1, 2].map(proposedAt), ['ab', 'ab']);
  });

  it('do not repeat one that a snapshot may contain', () => {
    const { proposals, proposedAt } = afterElection();
    proposals.snapshotInstalled();
    assert.equal(proposedAt(2), 'a');
  });

  it('do not repeat one after its time limit', () => {
    const { clock, proposedAt } = afterElection();
    clock.advance(7000);
    assert.equal(proposedAt(2), 'a');
  });

  it('do not repeat one whose client has given up, nor send such a one that has waited behind it', () => {
    const call = { isOver: false };
    const { clock, submit, proposedAt } = afterElection({ call });
    submit('b', 1, call);
    clock.runImmediates();
    call.isOver = true;
    assert.equal(proposedAt(2), 'a');
  });

  for (const cause of ['a snapshot', 'its time limit']) {
    it(`do not send an abandoned one that has waited behind it, when ${cause} ends that wait`, () => {
      const { clock, proposals, submit, proposedAt } = afterElection();
      const call = { isOver: false };
      clock.advance(3000);
      submit('b', 1, call);
      submit('c');
      assert.equal(proposedAt(1), 'a');
      call.isOver = true;
      if (cause === 'a snapshot') proposals.snapshotInstalled();
      else clock.advance(5000);
      assert.equal(proposedAt(1), 'ac');
    });
  }

  it('do not repeat what only a leader may propose', () => {
    const { raft, proposals, batches } = createProposals();
    proposals.proposeAsLeader(RequestKind.leaseRevoke, [LeaseRevokeRequest.encode({})], NOBODY);
    raft.term = 2;
    proposals.termApplied(2);
    proposals.flush();
    assert.equal(batches.length, 1);
  });
});
