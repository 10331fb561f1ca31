import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  ClusterMemberAttrSetRequest,
  ClusterVersionSetRequest,
} from '../../../src/proto/generated/membershippb.js';
import {
  decodeInternalRequest,
  encodeInternalRequest,
  NOBODY,
  RequestKind,
} from '../../../src/proto/internal-request.js';
import { decodeLegacyRequest, mayBeLegacyRequest } from '../../../src/proto/legacy-request.js';
import {
  encodeInBothForms,
  translateLegacyRequest,
} from '../../../src/server/replication/legacy-entries.js';

const ID = { idPrefix: 7, idSuffix: 9 };
const put = (path: string, value: string) =>
  translateLegacyRequest({ method: 'PUT', path, value, ...ID });

test("the cluster's version and a member's attributes mean what they mean today", () => {
  const version = put('/0/version', '3.4.0');
  assert.equal(version?.kind, RequestKind.clusterVersionSet);
  assert.deepEqual(ClusterVersionSetRequest.decode(version.body), { ver: '3.4.0' });
  assert.deepEqual([version.idPrefix, version.idSuffix], [7, 9]);

  const path = '/0/members/763c9e70aa15678a/attributes';
  const attributes = put(path, '{"name":"m1","clientURLs":["http://a:1","http://b:1"]}');
  assert.equal(attributes?.kind, RequestKind.clusterMemberAttrSet);
  assert.deepEqual(ClusterMemberAttrSetRequest.decode(attributes.body), {
    memberId: 0x763c9e70aa15678an,
    memberAttributes: { name: 'm1', clientUrls: ['http://a:1', 'http://b:1'] },
  });
  const empty = put(path, '{}');
  assert.ok(empty !== undefined);
  const { memberAttributes } = ClusterMemberAttrSetRequest.decode(empty.body);
  assert.deepEqual(memberAttributes, { name: '', clientUrls: [] });
});

test('nothing else of the former store has a meaning', () => {
  assert.equal(put('/1/some/key', 'value'), undefined);
  assert.equal(put('/0/members/zz/attributes', '{}'), undefined);
  const sync = { method: 'SYNC', path: '', value: '', ...ID };
  assert.equal(translateLegacyRequest(sync), undefined);
});

test('an entry in both forms says the same in each', () => {
  const memberAttributes = { name: 'm "1"', clientUrls: ['http://a:1'] };
  for (const [kind, body, path] of [
    [
      RequestKind.clusterMemberAttrSet,
      ClusterMemberAttrSetRequest.encode({ memberId: 0xabcn, memberAttributes }),
      '/0/members/abc/attributes',
    ],
    [
      RequestKind.clusterVersionSet,
      ClusterVersionSetRequest.encode({ ver: '3.4.0' }),
      '/0/version',
    ],
  ] as const) {
    const request = { kind, body, ...ID, requester: NOBODY };
    const entry = encodeInBothForms(request);
    assert.equal(mayBeLegacyRequest(entry), false);
    assert.deepEqual(decodeInternalRequest(entry), request);

    const current = encodeInternalRequest(kind, body, ID.idPrefix, ID.idSuffix);
    const legacy = decodeLegacyRequest(entry.subarray(current.length));
    assert.equal(legacy?.path, path);
    assert.deepEqual(translateLegacyRequest(legacy), request);
  }
});
