import assert from 'node:assert/strict';
import test from 'node:test';
import { RangeCounter } from '../../bench/load/range-counter.js';
import { KV } from '../../src/proto/generated/etcdserverpb.js';

function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

const kv = { key: Buffer.from('a'), value: Buffer.alloc(200, 0x12), modRevision: 7 };
const response = { header: { revision: 300 }, kvs: [kv, kv], more: true, count: 9 };
const PAGE = framed(KV.methods.range.response.encode(response));
const STREAM = Buffer.concat(
  [{ kvs: [kv] }, {}, response].map((rangeResponse) =>
    framed(KV.methods.rangeStream.response.encode({ rangeResponse })),
  ),
);

for (const [name, bytes, wanted] of [
  ['page', PAGE, 2],
  ['stream', STREAM, 3],
] as const) {
  test(`the keys of a ${name} are counted wherever it is cut`, () => {
    for (let cut = 0; cut <= bytes.length; cut++) {
      const counter = new RangeCounter(name === 'stream');
      counter.data(bytes, 0, cut);
      counter.data(bytes.subarray(cut), 0, bytes.length - cut);
      const { keys, revision, hasMore, isComplete } = counter;
      assert.deepEqual([keys, revision, hasMore, isComplete], [wanted, 300, true, true]);
    }
  });
}

test('a page that ends early is not complete', () => {
  for (let end = 0; end < PAGE.length; end++) {
    const counter = new RangeCounter(false);
    counter.data(PAGE, 0, end);
    assert.equal(counter.isComplete, false, `ends at ${end}`);
  }
});
