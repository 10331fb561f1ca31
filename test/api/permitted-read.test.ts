import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { checkRangeRead, refuseIfRightsChange } from '../../src/api/kv/permitted-read.js';
import { Callers, RequestAccess } from '../../src/auth/index.js';
import { RangeRequest } from '../../src/proto/generated/etcdserverpb.js';
import { AuthBench } from '../auth/support.js';
import { ManualClock } from '../support/manual-clock.js';

/** A member with the user jim, who may read `a` and is known by his name as token. */
function createMember() {
  const bench = new AuthBench();
  for (const name of ['root', 'jim']) bench.addUser(name);
  bench.grantRole('root', 'root');
  bench.addRole('r');
  bench.grant('r', 0, 'a');
  bench.grantRole('jim', 'r');
  const { auth } = bench;
  const tokens = { requesterOf: (userName: string) => ({ userName, authRevision: auth.revision }) };
  const callers = new Callers({ auth, tokens, clock: new ManualClock() });
  const access = new RequestAccess({ auth, leases: { get: () => undefined } });
  return { bench, server: { auth, callers, access } };
}

const range = (key: string): RangeRequest => ({
  ...RangeRequest.decode(Buffer.alloc(0)),
  key: Buffer.from(key),
});
const jim = { metadata: (name: string) => (name === 'token' ? 'jim' : undefined) };

describe('a read', () => {
  it('is for those who may read its keys, once anybody is asked who he is', () => {
    const { bench, server } = createMember();
    checkRangeRead(server, range('b'), jim);
    bench.enable();
    checkRangeRead(server, range('a'), jim);
    assert.throws(() => checkRangeRead(server, range('b'), jim), /permission denied/);
    // The same headers, and another right.
    bench.grant('r', 0, 'b');
    checkRangeRead(server, range('b'), jim);
  });

  it('that takes a while does not answer who may have lost the right to it', () => {
    const { bench, server } = createMember();
    const answers: string[] = [];
    const responder = {
      respond: (error: Error | null) => void answers.push(error?.message ?? 'answered'),
    };
    const isOld = 'etcdserver: revision of auth store is old';
    const reads = Array.from({ length: 2 }, () => refuseIfRightsChange(server, responder));
    bench.grant('r', 0, 'c');
    reads[0]?.respond(null, Buffer.from('a'));
    assert.deepEqual(answers.splice(0), ['answered'], 'nobody is asked yet who he is');
    bench.enable();
    reads[1]?.respond(null, Buffer.from('a'));
    assert.deepEqual(answers.splice(0), [isOld]);

    const later = Array.from({ length: 2 }, () => refuseIfRightsChange(server, responder));
    later[0]?.respond(null, Buffer.from('a'));
    bench.revoke('r', 'a');
    later[1]?.respond(null, Buffer.from('a'));
    assert.deepEqual(answers, ['answered', isOld]);
  });
});
