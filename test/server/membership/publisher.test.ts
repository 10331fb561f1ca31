import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EtcdError } from '../../../src/base/errors.js';
import { silentLogger } from '../../../src/base/logger.js';
import { RequestKind } from '../../../src/proto/internal-request.js';
import { Publisher } from '../../../src/server/membership/publisher.js';
import type { ProposalCallback } from '../../../src/server/replication/proposals.js';
import { ManualClock } from '../../support/manual-clock.js';
import { turns } from '../../support/wait.js';
import { initialMember } from './group.js';

/** A publisher of member 1, whose proposals are kept. */
function setUp(version?: string) {
  const cluster = { version };
  const clock = new ManualClock();
  const proposals: { form: string; callback: ProposalCallback }[] = [];
  const reads: ((error: Error | null) => void)[] = [];
  const keepAs =
    (form: string) =>
    (kind: RequestKind, _body: unknown, _requester: unknown, callback: ProposalCallback) => {
      assert.equal(kind, RequestKind.clusterMemberAttrSet);
      proposals.push({ form, callback });
    };
  const publisher = new Publisher(
    { memberId: 1n, clusterId: 9n, name: 'm1', clientUrls: ['http://m1:2'] },
    {
      scope: clock.scope,
      logger: silentLogger,
      cluster,
      reads: { wait: (callback) => reads.push(callback) },
      proposals: {
        submit: keepAs('current'),
        submitInBothForms: keepAs('both'),
        proposeAsLeader: () => assert.fail(),
        proposeAsLeaderInBothForms: () => assert.fail(),
      },
    },
  );
  return {
    publisher,
    cluster,
    clock,
    proposals,
    reads,
    forms: () => proposals.map(({ form }) => form),
  };
}

test('the legacy form is left out only if no member can be older than 3.5', () => {
  for (const [version, wanted] of [
    [undefined, 'both'],
    ['3.0.0', 'both'],
    ['3.4.0', 'both'],
    ['3.5.0', 'current'],
    ['3.7.0', 'current'],
  ] as const) {
    const { publisher, forms } = setUp(version);
    publisher.start();
    assert.deepEqual(forms(), [wanted], version);
  }
});

test('what fails is tried again later, in the form that fits then', async () => {
  const { publisher, cluster, clock, proposals, forms } = setUp();
  publisher.start();
  proposals[0]?.callback(new EtcdError('NoLeader'), undefined);
  assert.deepEqual(forms(), ['both']);
  cluster.version = '3.7.0';
  clock.advance(1000);
  assert.deepEqual(forms(), ['both', 'current']);
  proposals[1]?.callback(null, undefined);
  await publisher.published;
});

test('a member that has stopped proposes nothing', () => {
  const { publisher, clock, proposals } = setUp();
  publisher.start();
  proposals[0]?.callback(new EtcdError('NoLeader'), undefined);
  clock.scope.close();
  clock.advance(1000);
  publisher.start();
  assert.equal(proposals.length, 1);
});

test('a member that finds itself in a snapshot is ready only once it has caught up', async () => {
  const { publisher, clock, reads } = setUp();
  let isReady = false;
  void publisher.published.then(() => {
    isReady = true;
  });
  publisher.found({ ...initialMember(1n), name: 'm1', clientUrls: ['http://m1:2'] });
  reads[0]?.(new EtcdError('Timeout'));
  clock.advance(500);
  await turns();
  assert.equal(isReady, false);
  reads[1]?.(null);
  await turns();
  assert.equal(isReady, true);
});
