import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchMembers } from '../../src/cli/etcdctl/commands/status-members.js';
import { StatusResponse } from '../../src/proto/generated/etcdserverpb.js';

/** Members 1, 2, … with these URLs, and the id that answers at each URL. Gives names and details. */
function match(urls: string[][], answers: Record<string, bigint | undefined>): string[] {
  const members = urls.map((clientUrls, at) => ({
    id: `${at + 1}`,
    name: `m${at + 1}`,
    clientUrls,
  }));
  const reports = Object.entries(answers).map(([endpoint, memberId]) => ({
    endpoint,
    verdict: '',
    findings: [],
    restricted: false,
    ...(memberId && {
      status: StatusResponse.decode(StatusResponse.encode({ header: { memberId } })),
    }),
  }));
  return matchMembers(reports, members).map(({ name, findings }) =>
    [name, ...findings.map(({ detail }) => detail)].join(': '),
  );
}

test('an endpoint has the name of the member that answers, or should', () => {
  assert.deepEqual(match([['a'], ['b']], { a: 1n, b: undefined }), ['m1', 'm2']);
});

test('a member whose URL leads to another one was not asked', () => {
  assert.deepEqual(match([['a'], ['a']], { a: 2n }), ['m2: m1 advertises a, where m2 answers']);
});

test('one URL of its own is enough', () => {
  assert.deepEqual(
    match(
      [
        ['local', 'a'],
        ['local', 'b'],
      ],
      { local: 1n, a: 1n, b: 2n },
    ),
    ['m1', 'm1', 'm2'],
  );
});

test('a member without a URL is named, unless another finding does that', () => {
  assert.deepEqual(match([['a'], []], { a: 1n }), ['m1: m2 has no client URL yet']);
});
